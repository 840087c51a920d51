# Caches blocks of IDs from seqd for a Rails model, and survives the failure of a node. See docs/applications.md.
require 'pg'
require 'timeout'

module Seqd
  HOSTS = %w[ids1 ids2 ids3]
  OPTIONS = 'port=5433 dbname=ids user=app connect_timeout=2 target_session_attrs=read-write'
  SEQUENCES = {}

  # A retry cannot fix these errors, such as a missing sequence or a wrong password. libpq has no SQLSTATE for a login.
  PERMANENT = /\A(0A|22|28|3D|3F|42|532|54|55)|password|authentication failed|pg_hba|does not exist|permi/

  # Returns NULLs if the values are not consecutive, or if they encode a time, which would become stale.
  BLOCK = <<~SQL
    SELECT first, last FROM seqd.nextval_range((
      SELECT seqrelid FROM pg_sequence WHERE seqrelid = $1::regclass AND seqincrement = 1
      AND NOT EXISTS (SELECT FROM pg_seclabel WHERE objoid = seqrelid AND label ~ 'values=(time|shuffled)')), 1000)
  SQL

  def self.nextval(name)
    (SEQUENCES[name] ||= Sequence.new(name)).nextval
  end

  # Identifies this process. The parent's ID is included because process IDs are reused.
  def self.process
    [Process.pid, Process.ppid]
  end

  # A connection that moves to the next node after an error. Threads share it, and a forked process gets its own.
  class Connection
    def initialize
      @hosts, @lock = HOSTS.dup, Mutex.new # Given a list, pg 1.4 never gets past a frozen host.
      @per_process = { Seqd.process => self }
    end

    # Runs a statement that is safe to repeat, and returns its row of integers. Retries for up to 15 seconds.
    def query(sql, *args)
      own = @per_process[Seqd.process] ||= Connection.new
      return own.query(sql, *args) unless own == self

      deadline = Time.now + 15
      @lock.synchronize do
        while Time.now < deadline
          begin
            return attempt(sql, args)
          rescue PG::Error, SystemCallError, IOError => e
            raise if PERMANENT.match?(e.is_a?(PG::Error) && e.result&.error_field(PG::PG_DIAG_SQLSTATE) || e.message)
            @error = e
            disconnect
            @hosts.rotate!
            sleep 0.1
          end
        end
        raise Timeout::Error, 'seqd is unavailable', cause: @error
      end
    end

    private def attempt(sql, args)
      disconnect if @pg&.transaction_status == PG::PQTRANS_ACTIVE # An interrupted call has not read its response.
      @pg ||= PG.connect("host=#{@hosts.first} #{OPTIONS}")
      @pg.send_query_params(sql, args)
      raise PG::Error, 'the node did not respond' unless @pg.block(2)
      @pg.get_last_result.values.first.map { |value| value&.to_i }
    end

    private def disconnect
      pg, @pg = @pg, nil
      pg&.close
    end

    # Keeps pg from closing the parent's connection when a forked process exits.
    def detach_if_inherited
      @pg.socket_io.reopen(IO::NULL) if @pg&.status == PG::CONNECTION_OK && @per_process[Seqd.process] != self
    end
  end

  # This runs at exit. Unlike at_exit, it also runs in a process that was forked in an exit handler.
  ObjectSpace.define_finalizer(SEQUENCES) { ObjectSpace.each_object(Connection, &:detach_if_inherited) }

  # Cached values of a sequence. Threads share them, and a forked process gets its own.
  class Sequence
    def initialize(name)
      @name, @seqd, @cache, @lock = name, Connection.new, [], Mutex.new
      @uncached = false # If the sequence has no blocks, each ID needs a call.
      @per_process = { Seqd.process => self }
    end

    def nextval
      own = @per_process[Seqd.process] ||= Sequence.new(@name)
      return own.nextval unless own == self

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

  # insert_all, upsert_all and their variants skip callbacks, so this adds the IDs for each model that has next_seqd_id.
  module BulkInsert
    def initialize(model_or_relation, *others, rows, **options)
      model = model_or_relation.all.klass
      if model.respond_to?(:next_seqd_id)
        rows = rows.map(&:stringify_keys).each { |row| row[model.primary_key] ||= model.next_seqd_id }
      end
      super(model_or_relation, *others, rows, **options)
    end
  end
end

# The column must have no default: create_table :orders, id: :bigint, default: nil
class Order < ActiveRecord::Base
  ActiveRecord::InsertAll.prepend(Seqd::BulkInsert)
  before_create { self.id ||= self.class.next_seqd_id }

  def self.next_seqd_id
    column = columns_hash[primary_key]
    if !@warned && (column.default_function&.start_with?('nextval(') || column.try(:identity?))
      @warned = true
      warn "#{table_name}.#{primary_key} has a sequence in PostgreSQL, whose IDs can collide with seqd's. " \
           "To remove it, follow seqd's docs/moving.md"
    end
    Seqd.nextval('orders')
  end
end
