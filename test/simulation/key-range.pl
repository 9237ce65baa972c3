#!/usr/bin/perl
# Imitates `etcdctl txn -w json|fields` with one get. $KEYS is a file with a key in hex on each line, and every value is "v".
# Appends the number of keys in the range to $KEYS.counted, because that is the work of etcd.
use strict;
use MIME::Base64;

my ($limit, @range) = join('', <STDIN>) =~ /--limit=(\d+).* -- "(.*)" "(.*)"/;
s/\\(?:x(..)|(000)|(.))/defined $1 ? chr hex $1 : defined $2 ? "\0" : $3/ge for @range;
open my $file, '<', $ENV{KEYS} or die;
my @keys = grep { $_ ge $range[0] && ($range[1] eq "\0" || $_ lt $range[1]) } map { chomp; pack 'H*', $_ } <$file>;
my $count = @keys;
splice @keys, $limit if $count > $limit;
open my $log, '>>', "$ENV{KEYS}.counted" or die;
print $log "$count\n";

if ($ARGV[-1] eq 'json') {
  my $list = join ',', map { '{"key":"' . encode_base64($_, '') . '","value":"dg=="}' } @keys;
  print '{"succeeded":true,"responses":[{', $count ? qq("kvs":[$list],"count":$count) : '', "}]}\n";
  exit;
}
for (@keys) {
  s/(["\\])|([^ -~])/$1 ? "\\$1" : sprintf '\\x%02x', ord $2/ge;
  print qq("Key" : "$_"\n"ModRevision" : 2\n"Value" : "v"\n"Lease" : 0\n);
}
print '"More" : ', $count > $limit ? 'true' : 'false', qq(\n"Count" : $count\n);
