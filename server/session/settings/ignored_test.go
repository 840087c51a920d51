package settings

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// classes lists the parameters that a session can set, except for those in the maps ignored and onlySupported. The
// key says why the parameter needs no warning.
var classes = map[string]string{
	"implemented": `
		application_name backslash_quote bytea_output check_function_bodies client_encoding client_min_messages
		datestyle default_transaction_deferrable default_transaction_isolation default_transaction_read_only
		escape_string_warning extra_float_digits idle_in_transaction_session_timeout idle_session_timeout
		intervalstyle lock_timeout log_duration log_min_duration_statement log_statement
		plpgsql.check_asserts plpgsql.extra_errors plpgsql.extra_warnings plpgsql.print_strict_params
		plpgsql.variable_conflict quote_all_identifiers
		restrict_nonsystem_relation_kind role search_path seed seqd.max_staleness seqd.max_values_per_second seqd.postgresql_version
		seqd.skip_unsupported
		session_authorization session_replication_role standard_conforming_strings statement_timeout
		tcp_keepalives_count tcp_keepalives_idle tcp_keepalives_interval tcp_user_timeout timezone
		transaction_deferrable transaction_isolation transaction_read_only transaction_timeout`,
	"rejects the values that would change a result": `
		default_table_access_method default_with_oids lc_messages lc_monetary lc_numeric lc_time
		ssl_renegotiation_limit`,
	"affects only the choice of a plan": `
		constraint_exclusion cpu_index_tuple_cost cpu_operator_cost cpu_tuple_cost cursor_tuple_fraction
		default_statistics_target effective_cache_size enable_async_append enable_bitmapscan enable_gathermerge
		enable_hashagg enable_hashjoin enable_incremental_sort enable_indexonlyscan enable_indexscan
		enable_material enable_memoize enable_mergejoin enable_nestloop enable_parallel_append
		enable_parallel_hash enable_partition_pruning enable_partitionwise_aggregate enable_partitionwise_join
		enable_seqscan enable_sort enable_tidscan force_parallel_mode from_collapse_limit geqo geqo_effort
		geqo_generations geqo_pool_size geqo_seed geqo_selection_bias geqo_threshold jit jit_above_cost
		jit_debugging_support jit_dump_bitcode jit_expressions jit_inline_above_cost jit_optimize_above_cost
		jit_profiling_support jit_tuple_deforming join_collapse_limit max_parallel_maintenance_workers
		max_parallel_workers max_parallel_workers_per_gather min_parallel_index_scan_size
		min_parallel_table_scan_size parallel_leader_participation parallel_setup_cost parallel_tuple_cost
		plan_cache_mode random_page_cost recursive_worktable_factor seq_page_cost`,
	"affects only the server log, statistics or debugging": `
		backtrace_functions debug_discard_caches debug_pretty_print debug_print_parse debug_print_plan
		debug_print_rewritten ignore_checksum_failure ignore_system_indexes log_connections log_disconnections
		log_error_verbosity log_executor_stats log_lock_waits log_min_duration_sample log_min_error_statement
		log_min_messages log_parameter_max_length log_parser_stats log_planner_stats log_replication_commands
		log_statement_sample_rate log_statement_stats log_temp_files log_transaction_sample_rate post_auth_delay
		stats_fetch_consistency trace_notify trace_sort track_counts track_functions track_io_timing
		track_wal_io_timing update_process_title wal_consistency_checking zero_damaged_pages`,
	"affects only storage, memory or timing": `
		backend_flush_after client_connection_check_interval commit_delay commit_siblings deadlock_timeout
		default_tablespace default_toast_compression effective_io_concurrency gin_fuzzy_search_limit
		gin_pending_list_limit hash_mem_multiplier maintenance_io_concurrency maintenance_work_mem
		max_stack_depth synchronize_seqscans synchronous_commit temp_buffers temp_file_limit temp_tablespaces
		vacuum_cost_delay vacuum_cost_limit vacuum_cost_page_dirty vacuum_cost_page_hit vacuum_cost_page_miss
		vacuum_failsafe_age vacuum_freeze_min_age vacuum_freeze_table_age vacuum_multixact_failsafe_age
		vacuum_multixact_freeze_min_age vacuum_multixact_freeze_table_age wal_compression wal_init_zero
		wal_recycle wal_skip_threshold work_mem`,
	"applies only to unsupported features": `
		allow_in_place_tablespaces default_text_search_config dynamic_library_path lo_compat_privileges
		logical_decoding_work_mem row_security wal_sender_timeout xmlbinary`,
}

// TestEverySettingIsClassified fails if a session can set a parameter that may be silently ignored.
func TestEverySettingIsClassified(t *testing.T) {
	count := map[string]int{}
	lists := [][]string{slices.Collect(maps.Keys(ignored)), slices.Collect(maps.Keys(onlySupported))}
	for _, names := range classes {
		lists = append(lists, strings.Fields(names))
	}

	for _, name := range slices.Concat(lists...) {
		count[name]++
		if parameters[name] == nil {
			t.Errorf("%s is not a parameter", name)
		}
	}

	for name, p := range parameters {
		if p.checkChangeable(atStart, true) == nil && count[name] != 1 {
			t.Errorf("%s is in %d classes, want 1: implement it, or add it to ignored or to classes", name, count[name])
		}
	}
}

func TestWarning(t *testing.T) {
	for name := range ignored {
		if w := Warning(name, parameters[name].Default); w != nil {
			t.Errorf("the default value causes a warning: %v", w)
		}
	}

	if w := Warning("Allow_System_Table_Mods", "false"); w != nil {
		t.Errorf("another spelling of the default value causes a warning: %v", w)
	}

	s := New()
	if err := s.SetBase("password_encryption", "MD5"); err != nil {
		t.Fatal(err)
	}
	if got := s.StartupWarnings(); len(got) != 1 {
		t.Errorf("got the startup warnings %v, want one", got)
	}
}

// TestCheckObeyed checks that a value that would change answers is rejected unless it is already stored.
func TestCheckObeyed(t *testing.T) {
	for _, p := range []Parameter{{"XMLOption", "Document"}, {"timezone_abbreviations", "India"}} {
		if New().SetBase(p.Name, p.Value) == nil || New().SetServer(p.Name, p.Value) == nil {
			t.Errorf("%v is accepted from a client or as the server's default", p)
		}

		s := New()
		if err := s.SetStored(p.Name, p.Value, "user"); err != nil || len(s.StartupWarnings()) != 1 {
			t.Errorf("stored %v: got %v and the warnings %v, want only one warning", p, err, s.StartupWarnings())
		}
	}

	for _, p := range []Parameter{{"xmloption", "CONTENT"}, {"password_encryption", "md5"}} {
		if err := CheckObeyed(p.Name, p.Value); err != nil {
			t.Errorf("%v: %v", p, err)
		}
	}
}
