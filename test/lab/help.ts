/** The lab's --help, examples first. */
export const HELP = `Creates test hosts: Debian containers with systemd and sshd on this machine.

  npm run lab -- up                             three members and a load balancer
  npm run lab -- up --members 5 --image trixie  use Debian 13; adds hosts to a running lab
  npm run lab -- status
  npm run lab -- ssh etcd1                      a login shell
  npm run lab -- ssh etcd1 -- systemctl status etcd
  npm run lab -- kill etcd2                     cut its power; start boots it again
  npm run lab -- down                           remove the lab

up        [--members N] [--lbs N] [--image bullseye|bookworm|trixie|testing] [--etcd VERSION]
          [--user NAME [--sudo-password SECRET]] [--port N] [--hostnames same|other] [--second-nic]
          [--disks shared|file]   file: give each host its own file system
          [--round-trip MS]       delay the packets between hosts; this machine gets half the delay
          [--rhel-like]           imitate a hardened RHEL: bash as sh, umask 077, noexec, a banner
          Debian 11 (bullseye) needs --etcd 3.4.16, or an official archive
status                         show the state of the hosts
ssh       HOST [-- COMMAND…]   log in, or run a command; as root if sudo needs a password
enter     HOST [-- COMMAND…]   the same as root, without ssh or the network
kill      HOST                 kill all processes, and keep the disk
cut-power HOST                 kill, and discard unsynced data (needs --disks file)
start     HOST                 boot the host
restart   HOST                 kill, then start
partition HOST [--peers]       disconnect the host; --peers: only from the other hosts
heal      HOST                 end a partition
checkpoint                     save all disks, and restart the hosts
rollback                       boot all hosts from the last checkpoint
down                           remove the hosts, network, inventory and keys; keep the cache

Use --name NAME (default: lab) to run several labs.
The inventory is test/lab/hosts.yaml, or test/lab/NAME.hosts.yaml.
Cache: ~/.cache/etcd-runbooks, or ETCD_RUNBOOKS_CACHE.`
