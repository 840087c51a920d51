# What postgres_exporter tells Prometheus: whether it gets on, and the names and labels of the metrics
# of the database. Their values are the server's own.
set -eu
log=$(mktemp)
DATA_SOURCE_NAME="postgresql://$PGUSER@$PGHOST:$PGPORT/$PGDATABASE?sslmode=disable" \
  prometheus-postgres-exporter --web.listen-address=127.0.0.1:0 2>"$log" &
trap 'kill $!; rm "$log"' EXIT
address=
for _ in $(seq 600); do
  address=$(sed -n 's/.*msg="Listening on" address=\([0-9.:]*\).*/\1/p' "$log")
  [ -n "$address" ] && break
  sleep 0.1
done
scrape() {
  perl -MIO::Socket::INET -e '
    my $s = IO::Socket::INET->new(PeerAddr => $ARGV[0], Timeout => 60) or die "no exporter: $@";
    print $s "GET /metrics HTTP/1.0\r\n\r\n"; print while <$s>' "$address" | grep '^pg_'
}

# Other programs make and drop databases meanwhile, so one scrape may fail.
for _ in 1 2 3 4 5; do
  metrics=$(scrape)
  echo "$metrics" | grep -q '^pg_exporter_last_scrape_error 0' && break
done
echo '# health'
echo "$metrics" | grep -E '^(pg_up|pg_exporter_last_scrape_error|pg_scrape_collector_success)'
grep 'level=error' "$log" | tail -3 || true
echo '# metrics'
echo "$metrics" | sed 's/datid="[0-9]*",//; s/ [^ ]*$//' | grep -vE '^pg_static|^pg_settings_seqd' |
  awk -v own="datname=\"$PGDATABASE\"" '!/datname="/ || index($0, own)' | sort
