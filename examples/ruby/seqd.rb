# Caches blocks of IDs from seqd for Rails models, and survives the failure of a node. See docs/applications.md.
# Change only HOSTS, OPTIONS and BLOCK_SIZE.
require 'pg'
require 'timeout'

module Seqd
  HOSTS = %w[ids1 ids2 ids3] # Each is HOST or HOST:PORT. The environment variable IDS_HOSTS replaces them.
  OPTIONS = 'port=5433 dbname=ids user=app connect_timeout=2 target_session_attrs=read-write'
  BLOCK_SIZE = 1000 # The next block is fetched when half as many IDs are left. With 1, nothing is cached.
  SEQUENCES = {}

  # A retry cannot fix these errors, such as a missing sequence or a wrong password. libpq has no SQLSTATE for a login.
  PERMANENT = /\A(0A|22|28|3D|3F|42|532|54|55)|password|authentication failed|pg_hba|does not exist|permi/

  # Returns NULLs if the values are not consecutive, or if they encode a time, which would become stale.
  BLOCK = <<~SQL
    SELECT first, last FROM seqd.nextval_range((
      SELECT seqrelid FROM pg_sequence WHERE seqrelid = $1::regclass AND seqincrement = 1
      AND NOT EXISTS (SELECT FROM pg_seclabel WHERE objoid = seqrelid AND label ~ 'values=(time|shuffled)')),
      #{BLOCK_SIZE})
  SQL

  def self.nextval(name)
    (SEQUENCES[name] ||= Sequence.new(name)).nextval
  end

  # Identifies this process. Process IDs are reused, so the result includes the parent's.
  def self.process
    [Process.pid, Process.ppid]
  end

  # Returns monotonic seconds. Unlike Time.now, they also advance in tests that freeze the time.
  def self.now
    Process.clock_gettime(Process::CLOCK_MONOTONIC)
  end

  # A connection that moves to the next node after an error. Threads share it, and a forked process gets its own.
  class Connection
    @@answered = nil # The node that has last answered any Connection.

    def initialize
      @lock = Mutex.new
      @per_process = { Seqd.process => self }
    end

    # Runs a statement that is safe to repeat, and returns its row of integers. Retries for up to 15 seconds.
    def query(sql, *args)
      own = @per_process[Seqd.process] ||= self.class.new
      return own.query(sql, *args) unless own == self

      deadline = Seqd.now + 15
      @lock.synchronize do
        while Seqd.now < deadline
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
      connect unless @pg
      @pg.send_query_params(sql, args) # This fails if an interrupted call has left its response unread.
      raise PG::Error, 'the node did not respond' unless @pg.block(2)
      row = @pg.get_last_result.values.first
      @@answered = @hosts.first
      row.map { |value| value&.to_i }
    end

    private def connect
      hosts = ENV['IDS_HOSTS'].to_s.tr(',', ' ').split
      hosts = HOSTS if hosts.empty?
      @hosts ||= hosts.rotate(hosts.index(@@answered) || 0) # Given a list, pg 1.4 never gets past a frozen host.
      host, port = @hosts.first.match(/\A(\[.*\]|[^:]*):(\d+)\z/)&.captures || @hosts.first
      pg = PG.connect("host=#{host.delete('[]')} #{OPTIONS} #{"port=#{port}" if port}")
      ObjectSpace.define_finalizer(self, Connection.finalizer(pg, Seqd.process))
      @pg = pg
    end

    private def disconnect
      pg, @pg = @pg, nil
      pg&.close
      ObjectSpace.undefine_finalizer(self)
    end

    # Keeps a forked process from closing its parent's connection, when it exits or collects garbage.
    def self.finalizer(pg, owner)
      proc { pg.socket_io.reopen(IO::NULL) if Seqd.process != owner }
    end
  end

  # Cached values of a sequence. Threads share them, and a forked process gets its own.
  class Sequence
    def initialize(name)
      @name, @seqd, @cache, @lock = name, Connection.new, [], Mutex.new
      @uncached = BLOCK_SIZE == 1 # If the sequence has no blocks, each ID needs a call.
      @per_process = { Seqd.process => self }
    end

    def nextval
      own = @per_process[Seqd.process] ||= self.class.new(@name)
      return own.nextval unless own == self

      loop do
        filling = @lock.synchronize do
          @filling = Thread.new { fill } if @cache.size <= BLOCK_SIZE / 2 && !@uncached && !@filling&.alive?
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

  # Lets a model take its IDs from seqd. By default, the column is the primary key, or the id of a composite key.
  module Model
    def ids_from_seqd(sequence, column: nil)
      define_singleton_method(:seqd_sequence) { sequence }
      define_singleton_method(:seqd_column) do
        columns_hash.fetch(column&.to_s || (primary_key.is_a?(String) ? primary_key : 'id'))
      end
      before_create do
        name = self.class.seqd_column.name # self['id'] would mean the whole primary key.
        _write_attribute(name, self.class.next_seqd_id) unless _read_attribute(name)
      end
      ActiveRecord::InsertAll.prepend(BulkInsert)
    end

    def next_seqd_id
      if !@seqd_warned && (seqd_column.default_function&.start_with?('nextval(') || seqd_column.try(:identity?))
        @seqd_warned = true
        warn "#{table_name}.#{seqd_column.name} has a sequence in PostgreSQL, whose IDs can collide with seqd's. " \
             "To remove it, follow seqd's docs/moving.md from step 2"
      end
      Seqd.nextval(seqd_sequence)
    end
  end

  # Adds the missing IDs in insert_all, upsert_all and their variants, which skip callbacks.
  module BulkInsert
    def initialize(model_or_relation, *others, rows, **options)
      model = model_or_relation.all.klass
      rows = rows.map { |row| with_seqd_id(model, row) } if model.respond_to?(:seqd_column)
      super(model_or_relation, *others, rows, **options)
    end

    # If any row of an upsert has a generated ID, all existing rows keep their IDs.
    def updatable_columns
      super - [@generated_column]
    end

    private def with_seqd_id(model, row)
      column = model.seqd_column.name
      key = row.keys.find { |name| (model.attribute_alias(name) || name.to_s) == column } || column
      return row if row[key]

      @generated_column = column
      row.merge(key => model.next_seqd_id)
    end
  end
end
