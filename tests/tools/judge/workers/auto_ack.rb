# Bunny acknowledges automatically by default.
require 'bunny'
require 'json'

queue = Bunny.new(ENV['AMQP_URL']).start.create_channel.queue(ARGV[1], passive: true)
queue.subscribe(block: true) { |_, _, body| sleep JSON.parse(body)['payload']['seconds'] }
