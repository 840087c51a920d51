# A Rails model whose primary key comes from seqd.
require_relative 'seqd' # If you put seqd.rb in the application's lib directory, use require instead.

# The column must have no default: create_table :orders, id: :bigint, default: nil
class Order < ActiveRecord::Base
  extend Seqd::Model
  ids_from_seqd 'orders'
end
