# A Rails model whose primary key comes from seqd. Save it as app/models/order.rb.
require_relative 'seqd' # In a Rails application, put seqd.rb in lib, and write: require 'seqd'

# The column must have no default: create_table :orders, id: :bigint, default: nil
class Order < ActiveRecord::Base
  extend Seqd::Model
  ids_from_seqd 'orders'
end
