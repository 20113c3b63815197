<?php // PHP's extension amqp: it fetches its tasks, as Symfony's Messenger does.
$at = array_map('urldecode', parse_url(getenv('AMQP_URL')));
$settings = ['host' => $at['host'], 'port' => $at['port'], 'login' => $at['user'], 'password' => $at['pass'],
    'vhost' => substr($at['path'], 1)];
$leaving = false;
pcntl_async_signals(true);
pcntl_signal(SIGTERM, function () use (&$leaving) { $leaving = true; });
while (!$leaving) {
    try {
        $connection = new AMQPConnection($settings);
        $connection->connect();
        $queue = new AMQPQueue(new AMQPChannel($connection));
        $queue->setName($argv[2]);
        while (!$leaving) {
            if (!($message = $queue->get())) {
                usleep(200000);
                continue;
            }
            $task = json_decode($message->getBody(), true);
            if (!isset($task['payload']['seconds'])) {
                $queue->reject($message->getDeliveryTag());
                continue;
            }
            $end = microtime(true) + $task['payload']['seconds'];
            while (($left = $end - microtime(true)) > 0) {
                usleep((int) ($left * 1e6)); // a signal ends it early
            }
            $queue->ack($message->getDeliveryTag());
        }
    } catch (AMQPException $error) {
        echo $error->getMessage(), "\n";
        sleep(1);
    }
}
