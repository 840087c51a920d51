# Caches blocks of IDs from seqd for a Rails model. See docs/applications.md.
require 'pg'
require 'timeout'

module Seqd
  HOSTS = %w[ids1 ids2 ids3]
  OPTIONS = 'port=5433 dbname=ids user=app connect_timeout=2 target_session_attrs=read-write'
  CACHES, LOCK = {}, Mutex.new

  def self.nextval(sequence)
    cache = LOCK.synchronize do
      # A forked process must not reuse its parent's values.
      CACHES[[sequence, Process.pid]] ||= SizedQueue.new(500).tap { |q| Thread.new { fill(sequence, q) } }
    end
    Timeout.timeout(15, Timeout::Error, 'could not get an ID from seqd') { cache.pop }
  end

  def self.fill(sequence, cache)
    HOSTS.cycle do |host| # Given a list, pg 1.4 never gets past a frozen host.
      PG.connect("host=#{host} #{OPTIONS}") do |seqd|
        loop do
          seqd.send_query_params('SELECT first, last FROM seqd.nextval_range($1, 1000)', [sequence])
          raise PG::Error, 'the node did not respond' unless seqd.block(2)
          first, last = seqd.get_last_result.values.first.map(&:to_i)
          (first..last).each { |value| cache << value }
        end
      end
    rescue StandardError => e
      warn "could not get IDs from seqd: #{e.message}"
      sleep 0.1
    end
  end
end

class Order < ActiveRecord::Base
  before_create { self.id ||= Seqd.nextval('orders') }
end
