#!/usr/bin/env bats
# Migrates a cluster to TLS under load.

bats_require_minimum_version 1.5.0
load cell.bash
load ../e2e/clients/writer.bash

setup_file() { cell_up tls; }

teardown_file() {
  stop_writing
  lab_down
}

@test "plain: the runbooks in numeric order create a plain http cluster with a load balancer" {
  for book in 00-preflight 01-install 02-unit 03-datadir; do runbook "$book"; done
  runbook 04-cluster --plaintext
  runbook 05-pki
  runbook 07-haproxy
  on etcd1 sh -lc 'etcdctl put greeting hello && etcdctl endpoint health --cluster'
  unchanged 04-cluster
}

@test "migration: the TLS migration resumes after a kill, and loses no write" {
  start_writing --watch
  begin 06-tls --yes
  eventually 120 happened "$CHANGED" 2
  kill_run
  runbook 06-tls --yes --wait 2m
  written=$(acknowledged)
  eventually 20 acknowledged_since "$written"
  nothing_lost
  told migration "$(verdict)"
  all_run_it
  [ "$(on etcd2 /opt/etcd/bin/etcdctls --endpoints https://lb1:2379 get --print-value-only greeting)" = hello ]
}

@test "chain after it: all.ts finishes the setup, and a rerun changes nothing" {
  runbook all --yes
  before=$(pids)
  unchanged all
  [ "$(pids)" = "$before" ]
}
