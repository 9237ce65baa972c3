# evict.pl PID…: evicts the database of these etcd processes from the page cache, as memory pressure would.
# Neither drop_caches nor fadvise evicts a mapped page. That needs process_madvise(2), Linux 5.10, which Node cannot call.
use strict;

my ($PIDFD_OPEN, $PROCESS_MADVISE, $MADV_PAGEOUT, $CHUNK) = (434, 440, 21, 1 << 30);

for my $pid (@ARGV) {
  my $process = syscall($PIDFD_OPEN, 0 + $pid, 0);
  open(my $maps, '<', "/proc/$pid/maps") or die "process $pid: $!";
  my ($range) = map { m{^(\S+) .*/snap/db$} } <$maps> or die "process $pid has no database";
  my ($start, $end) = map { hex } split /-/, $range;
  for (my $at = $start; $at < $end; $at += $CHUNK) {
    my $iovec = pack 'QQ', $at, $end - $at < $CHUNK ? $end - $at : $CHUNK;
    syscall($PROCESS_MADVISE, $process, $iovec, 1, $MADV_PAGEOUT, 0) >= 0 or die "process_madvise: $!";
  }
  system('dd', "if=/proc/$pid/map_files/$range", qw(iflag=nocache count=0 status=none)) == 0 or die 'dd failed';
}
