# RabbitMQ's tutorial two, with Bunny.
require 'bunny'

connection = Bunny.new(ENV['AMQP_URL'], automatically_recover: true).start
channel = connection.create_channel
channel.prefetch(1)
queue = channel.queue(ARGV[1], passive: true)
queue.subscribe(manual_ack: true, block: true) do |delivery_info, _properties, body|
  puts " [x] Received '#{body}'"
  sleep body.count('.')
  channel.ack(delivery_info.delivery_tag)
end
