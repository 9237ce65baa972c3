apiVersion: batch/v1
kind: CronJob
metadata:
  name: etcd-drift
spec:
  schedule: '47 5 * * *'
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      completionMode: Indexed
      completions: 20
      parallelism: 5
      # With backoffLimit instead, drift in one shard would stop all shards.
      backoffLimitPerIndex: 0
      template:
        spec:
          restartPolicy: Never
          # Do not set fsGroup. It lets the group read the CA keys, and the runbooks then refuse them.
          securityContext: { runAsNonRoot: true }
          containers:
            - name: runbooks
              image: registry.example.com/etcd-runbooks
              command: [sh, -c]
              args:
                - |
                  exec etcd-runbooks 20-jobs --run drift --hosts /srv/etcd/hosts.yaml --cluster "$((JOB_COMPLETION_INDEX + 1))/20"
              resources:
                requests: { cpu: 500m, memory: 512Mi }
              volumeMounts:
                - { name: clusters, mountPath: /srv/etcd }
                - { name: ssh, mountPath: /home/node/.ssh, readOnly: true }
          volumes:
            - name: clusters
              persistentVolumeClaim: { claimName: etcd-clusters }
            - name: ssh
              # The files belong to root. ssh accepts this mode for the key of another user.
              secret: { secretName: etcd-ssh, defaultMode: 0444 }
