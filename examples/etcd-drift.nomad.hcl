job "etcd-drift" {
  type = "batch"
  periodic {
    crons            = ["47 5 * * *"]
    prohibit_overlap = true
  }
  group "shard" {
    count = 20
    restart {
      attempts = 0
      mode     = "fail"
    }
    reschedule {
      attempts  = 0
      unlimited = false
    }
    task "runbooks" {
      driver = "docker"
      config {
        image   = "registry.example.com/etcd-runbooks"
        command = "sh"
        args = ["-c", <<-END
          shard="$((NOMAD_ALLOC_INDEX + 1))/20"
          zx runbooks/all.ts --dry-run --hosts /srv/etcd/hosts.yaml --cluster "$shard"; drift=$?
          zx runbooks/status.ts --hosts /srv/etcd/hosts.yaml --cluster "$shard" && exit "$drift"
        END
        ]
        volumes = ["/srv/etcd:/srv/etcd", "/srv/etcd/ssh:/home/node/.ssh:ro"]
      }
      resources {
        cpu    = 500
        memory = 512
      }
    }
  }
}
