#!/usr/bin/env bats
# examples/kubernetes.yaml goes through its life in a joined cluster, while clients write, and keep slow requests open.
# The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load clients/folder-writers.bash
load cluster/production.bash
load clients/kubelet.bash

setup_file() {
  needs_kubelet
  example_lab e2e-kubelet --members 9 --lbs 4
  # The second line is for the nodes.
  SUDO_PASSWORD+=$'\n'$SUDO_PASSWORD
}
teardown_file() {
  [ -z "${CLIENTS-}" ] || stop_clients
  lab_down
}

setup() { continue_example; }
teardown() { note_failure; }

@test 'H13: all.ts puts the files where kubeadm and kubespray expect them' {
  install -m 644 examples/kubernetes.yaml hosts.yaml
  sed -i 's/10\.0\.0\.4\([123]\)/10.0.0.10\1/g' hosts.yaml
  adapt_example
  create_repositories
  for node in 101 102; do install_kubeadm $node; done
  run -0 answered all
  [ "$(grep -c 'kube-apiserver does not run on' <<<"$output")" -ge 3 ]
  at 101 cat /etc/kubernetes/pki/apiserver-etcd-client.crt | cmp - $FOLDER/kubernetes.crt
  at $KUBESPRAY_NODE cat /etc/ssl/etcd/ssl/kubernetes.crt | cmp - $FOLDER/kubernetes.crt
  at $KUBESPRAY_NODE test ! -e /etc/kubernetes
}

@test 'H13: kubeadm init and join work with the folder, and the other steps end with a healthy cluster' {
  install_kubeadm $KUBESPRAY_NODE
  start_control_plane
  start_writer
  before=$(apiserver_pids)
  answered all
  run -0 finish_set_up
  printed_healthy
  [[ $(admin auth status) == *'Authentication Status: true'* ]]
  runbook all --dry-run
  [ "$(apiserver_pids)" = "$before" ]
  control_plane_holds
}

@test 'H13: a renewal reaches each pod without a restart' {
  before=$(apiserver_pids)
  (cd "$ROOT" && node test/e2e/pki/shorten.ts "$OLDPWD/pki/main/client-ca.key" 1800000) <$FOLDER/kubernetes.crt >shortened.crt
  cat shortened.crt >$FOLDER/kubernetes.crt
  runbook 05-pki </dev/null
  openssl x509 -checkend 1900000 -in $FOLDER/kubernetes.crt
  [ "$(apiserver_pids)" = "$before" ]
  control_plane_holds
}

@test "H13: a revocation repairs a pod in CrashLoopBackOff, at kubespray's paths, and ends the back-off" {
  stop_clients
  at $KUBESPRAY_NODE sh -c "echo damaged >$(file_in_flag $KUBESPRAY_NODE key) && kill -KILL \$(pgrep -x kube-apiserver)"
  eventually 400 waits_for $KUBESPRAY_NODE 1m20s
  start_writer
  run -1 runbook status
  before=$(kubelet_pid $KUBESPRAY_NODE)
  cp $FOLDER/kubernetes.crt "$BATS_TEST_TMPDIR"
  answered 13-client-access --revoke kubernetes
  run -1 cmp $FOLDER/kubernetes.crt "$BATS_TEST_TMPDIR/kubernetes.crt"
  [ "$(kubelet_pid $KUBESPRAY_NODE)" != "$before" ]
  at $KUBESPRAY_NODE test ! -e /etc/kubernetes/pki/apiserver-etcd-client.crt
  control_plane_holds
}

@test 'H13: a retired node loses its access' {
  at 102 cat "$(file_in_flag 102 cert)" "$(file_in_flag 102 key)" | at 11 tee /root/retired.pem >/dev/null
  connect=(at 11 curl -fsS -m 5 --cacert /etc/etcd/ssl/client-ca.crt --cert /root/retired.pem "https://$NET.11:2379/version")
  "${connect[@]}"
  edit "s/ $NET.102,//"
  start_writer
  answered all
  run ! "${connect[@]}"
  run -1 has_folder 102
  run ! create 102 retired
  destroy 102
  control_plane_holds
}

# With two nodes, the writer needs each node before the other stops.
@test 'H13: both CAs are replaced, and no restart cuts a request' {
  old=$(sed -n 2p pki/main/client-ca.crt)
  answered 12-rotate-certificates --ca
  answered 12-rotate-certificates --finish
  run -1 grep -Fx "$old" $FOLDER/ca.crt
  control_plane_holds
}

@test 'H13 H16: three new members replace all members, reach each manifest and the ConfigMap, and cut no request' {
  cp "$CLIENTS/acknowledged" "$CLIENTS/in-backup"
  answered 08-backup --now | grep -o 'main-etcd.*\.db' | tail -n 1 >"$CLIENTS/backup"
  before=$(cluster_configuration | grep -v :2379)
  # The inventory must keep one member that has the data.
  edit "s/^      etcd1: .*/      etcd4: $NET.14/; s/^      etcd2: .*/      etcd5: $NET.15/"
  run -10 answered 11-members --dry-run
  [[ $output == *"$MANIFEST"*--etcd-servers=*kubeadm-config* ]]
  run -0 answered 11-members
  [[ $output == *"etcd_access_addresses: $(member_urls)"* ]]
  control_plane_holds
  edit "s/^      etcd3: .*/      etcd6: $NET.16/"
  answered 11-members
  [ "$(admin member list | cut -d , -f 3 | sort | xargs)" = 'etcd4 etcd5 etcd6' ]
  [ "$(cluster_configuration | grep -v :2379)" = "$before" ]
  answered 15-monitoring
  control_plane_holds
}

@test 'H13: a restore brings back an old ConfigMap, and the run corrects it' {
  # kubeadm's docs advise that. The run then logs in with admin.conf.
  at 101 rm /etc/kubernetes/super-admin.conf
  create 101 after-backup
  answered 09-restore --snapshot "$(<"$CLIENTS/backup")"
  [ "$(urls_in_config_map)" = "$(member_urls)" ]
  run ! api 101 $OBJECTS/after-backup
  stop_clients
  cp "$CLIENTS/in-backup" "$CLIENTS/acknowledged"
  start_writer
  control_plane_holds
}

@test 'H13: kubeadm upgrade diff shows no change of the endpoints' {
  runbook all --dry-run
  run -0 at 101 kubeadm upgrade diff v$KUBERNETES_VERSION
  [[ $output != *etcd-servers* ]]
  # The diff would show other endpoints. The kubelet must not apply them.
  at 101 sh -c "systemctl stop kubelet && cp $MANIFEST /root/manifest && sed -i s/:2379/:2479/ $MANIFEST"
  run -0 at 101 kubeadm upgrade diff v$KUBERNETES_VERSION
  at 101 sh -c "cp /root/manifest $MANIFEST && systemctl start kubelet"
  [[ $output == *"+    - --etcd-servers=$(member_urls)"* ]]
  has_always_served
}

@test 'H13: status reports a copy next to the manifest, and its advice ends that' {
  stop_clients
  at 101 sh -c "sed s/$NET.$(first_member):/$NET.13:/ $MANIFEST >/root/copy && mv /root/copy $MANIFEST.bak"
  run -1 runbook status
  [[ $output == *"may start $MANIFEST.bak instead of"* ]]
  at 101 sh -c "$(grep -m 1 -o "mv --backup[^']*" <<<"$output")"
  eventually 180 runbook status
}

@test 'H16: all members are lost, the nodes reboot, and a restore on new addresses brings the API back' {
  backup=$(answered 08-backup --now | grep -o 'main-etcd.*\.db' | tail -n 1)
  destroy 14 15 16
  for node in $(nodes); do fault restart "lb$((node - 100))"; done
  for node in $(nodes); do eventually 300 waits_for "$node" 20s; done
  edit "s/^      etcd4: .*/      etcd7: $NET.17/; s/^      etcd5: .*/      etcd8: $NET.18/; s/^      etcd6: .*/      etcd9: $NET.19/"
  # After the restore of an older backup, the run asks for a name.
  in_lab "$(page_commands docs/restic.md 'Restore after all hosts are lost' | sed "s/latest/$backup/")"
  for node in $(nodes); do
    seconds=$(($(started_at "$node") - $(at "$node" stat -c %Y $MANIFEST)))
    echo "# kube-apiserver on $node has started $seconds s after its edit" >&3
    [ "$seconds" -lt 45 ]
  done
  answered 15-monitoring
  answered 08-backup --now
  start_writer
  control_plane_holds
}
