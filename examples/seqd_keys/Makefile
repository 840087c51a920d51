# To install the extension for the PostgreSQL server that pg_config describes, run: sudo make install
EXTENSION = seqd_keys
DATA = seqd_keys--1.0.sql seqd_keys--1.0--1.1.sql

PG_CONFIG ?= pg_config
PGXS := $(shell $(PG_CONFIG) --pgxs)
include $(PGXS)
