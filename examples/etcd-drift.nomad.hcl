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
          exec etcd-runbooks 20-jobs --run drift --hosts /srv/etcd/hosts.yaml --cluster "$((NOMAD_ALLOC_INDEX + 1))/20"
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
