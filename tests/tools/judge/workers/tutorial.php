<?php // RabbitMQ's tutorial two, with php-amqplib.
require_once 'PhpAmqpLib/autoload.php';
$at = array_map('urldecode', parse_url(getenv('AMQP_URL')));
$connection = new PhpAmqpLib\Connection\AMQPStreamConnection(
    $at['host'], $at['port'], $at['user'], $at['pass'], substr($at['path'], 1));
$channel = $connection->channel();
$channel->basic_qos(null, 1, false);
$channel->basic_consume($argv[2], '', false, false, false, false, function ($message) {
    echo ' [x] Received ', $message->body, "\n";
    sleep(substr_count($message->body, '.'));
    $message->ack();
});
while ($channel->is_consuming()) {
    $channel->wait();
}
