# Caches blocks of IDs from seqd for a Rails model, and survives the failure of a node. See docs/applications.md.
require 'pg'
require 'timeout'

module Seqd
  HOSTS = %w[ids1 ids2 ids3]
  OPTIONS = 'port=5433 dbname=ids user=app connect_timeout=2 target_session_attrs=read-write'
  SEQUENCES, LOCK = {}, Mutex.new

  # A retry cannot fix these errors, such as a missing sequence or a wrong password. libpq has no SQLSTATE for a login.
  PERMANENT = /\A(0A|22|28|3D|3F|42|532|54|55)|password|authentication failed|pg_hba|does not exist|permi/

  # Returns NULLs if the values are not consecutive, or if they encode a time, which would become stale.
  BLOCK = <<~SQL
    SELECT first, last FROM seqd.nextval_range((
      SELECT seqrelid FROM pg_sequence WHERE seqrelid = $1::regclass AND seqincrement = 1
      AND NOT EXISTS (SELECT FROM pg_seclabel WHERE objoid = seqrelid AND label ~ 'values=(time|shuffled)')), 1000)
  SQL

  def self.nextval(name)
    # A forked process must not reuse its parent's values.
    LOCK.synchronize { SEQUENCES[[name, Process.pid]] ||= Sequence.new(name) }.nextval
  end

  # A connection that moves to the next node after an error.
  class Connection
    def initialize
      @hosts, @lock = HOSTS.dup, Mutex.new # Given a list, pg 1.4 never gets past a frozen host.
    end

    # Runs a statement that is safe to repeat, and returns its row of integers. Retries for up to 15 seconds.
    def query(sql, *args)
      deadline = Time.now + 15
      @lock.synchronize do
        while Time.now < deadline
          begin
            return attempt(sql, args)
          rescue PG::Error, SystemCallError, IOError => e
            raise if PERMANENT.match?(e.is_a?(PG::Error) && e.result&.error_field(PG::PG_DIAG_SQLSTATE) || e.message)
            @pg&.close
            @pg, @error = nil, e
            @hosts.rotate!
            sleep 0.1
          end
        end
        raise Timeout::Error, 'seqd is unavailable', cause: @error
      end
    end

    private def attempt(sql, args)
      @pg ||= PG.connect("host=#{@hosts.first} #{OPTIONS}")
      @pg.send_query_params(sql, args)
      raise PG::Error, 'the node did not respond' unless @pg.block(2)
      @pg.get_last_result.values.first.map { |value| value&.to_i }
    end
  end

  class Sequence
    def initialize(name)
      @name, @seqd, @cache, @lock = name, Connection.new, [], Mutex.new
      @uncached = false # If the sequence has no blocks, each ID needs a call.
    end

    def nextval
      loop do
        filling = @lock.synchronize do
          @filling = Thread.new { fill } if @cache.size <= 500 && !@uncached && !@filling&.alive?
          return @cache.shift unless @cache.empty?
          @filling
        end
        return @seqd.query('SELECT nextval($1)', @name).first if @uncached
        error = filling.value # Only callers that find the cache empty see an error.
        raise error if error
      end
    end

    # Returns the error, if any.
    private def fill
      first, last = @seqd.query(BLOCK, @name)
      @lock.synchronize { first ? @cache.concat([*first..last]) : @uncached = true }
      nil
    rescue StandardError => e
      e
    end
  end
end

class Order < ActiveRecord::Base
  before_create { self.id ||= Seqd.nextval('orders') }
end
