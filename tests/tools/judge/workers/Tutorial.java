// RabbitMQ's tutorial two. Its client connects again by itself.
import com.rabbitmq.client.*;

public class Tutorial {
  public static void main(String[] argv) throws Exception {
    ConnectionFactory factory = new ConnectionFactory();
    factory.setUri(System.getenv("AMQP_URL"));
    Channel channel = factory.newConnection().createChannel();
    channel.basicQos(1);
    channel.basicConsume(argv[1], false, (consumerTag, delivery) -> {
      String text = new String(delivery.getBody(), "UTF-8");
      System.out.println(" [x] Received '" + text + "'");
      try {
        Thread.sleep(1000 * text.chars().filter(each -> each == '.').count());
      } catch (InterruptedException error) {
        Thread.currentThread().interrupt();
      }
      channel.basicAck(delivery.getEnvelope().getDeliveryTag(), false);
    }, consumerTag -> { });
  }
}
