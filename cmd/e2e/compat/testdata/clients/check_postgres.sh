# What check_postgres says of a server in order. The numbers are the server's own.
set -eu
psql -Xqc 'CREATE SEQUENCE checked' -c 'SELECT nextval($$checked$$)' >/dev/null
export CHECKS='connection
backends
locks --warning=1000 --critical=2000
txn_wraparound
database_size --warning=100GB
sequence
wal_files --warning=100000
replication_slots --warning=1GB'
# Perl compiles the program once, and forks for each check before it begins.
forks='strict; INIT {
  $| = 1;
  my $begins;
  for (split /\n/, $ENV{CHECKS}) {
    my ($action, @more) = split;
    print "# $action\n";
    my $check = fork;
    if ($check) {
      waitpid $check, 0;
      next;
    }
    $begins = 1;
    @ARGV = ("--action=$action", "--host=$ENV{PGHOST}", "--port=$ENV{PGPORT}", "--dbuser=$ENV{PGUSER}", "--dbname=$ENV{PGDATABASE}", @more);
    last;
  }
  exit unless $begins;
}'
perl "-M$forks" "$(command -v check_postgres)" | sed 's/ *|.*//; s/(host[^)]*)//; s/[0-9.]* seconds*//g' | cut -d: -f1
