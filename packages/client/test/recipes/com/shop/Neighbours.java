package com.shop;

import io.debezium.embedded.Connect;
import io.debezium.engine.DebeziumEngine;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.storage.SimpleHeaderConverter;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.springframework.kafka.core.*;
import org.springframework.kafka.support.serializer.*;

/** Other teams' services. Arguments: a program's name, then its settings as name=value. It ends when its input closes. */
public class Neighbours {
  public static void main(String[] args) throws Exception {
    var settings = new Properties();
    for (int at = 1; at < args.length; at++) settings.put(args[at].split("=")[0], args[at].split("=", 2)[1]);
    Map<String, Object> kafka = Map.of("bootstrap.servers", settings.get("bootstrap.servers"));
    new Thread(() -> {
      switch (args[0]) {
        case "spring" -> spring(kafka);
        case "streams" -> streams(settings);
        default -> debezium(settings, kafka);
      }
    }).start();
    System.in.read();
    Runtime.getRuntime().halt(0);
  }

  /** Sends one payment twice, and prints all that the topic has. */
  @SuppressWarnings("removal")
  static void spring(Map<String, Object> kafka) {
    Thread.currentThread().setContextClassLoader(Payment.class.getClassLoader());
    var template = new KafkaTemplate<>(new DefaultKafkaProducerFactory<>(kafka, new StringSerializer(), new JsonSerializer<Payment>()));
    for (int run = 0; run < 2; run++) template.send("payments", new Payment(9007199254740993L, "card")).join();
    var consumer = new KafkaConsumer<>(kafka, new StringDeserializer(), new JsonDeserializer<Object>().trustedPackages("com.shop"));
    consumer.assign(List.of(new TopicPartition("payments", 0)));
    consumer.seekToBeginning(List.of());
    while (true) consumer.poll(Duration.ofSeconds(1)).forEach(each -> System.out.println(each.value()));
  }

  static void streams(Properties settings) {
    var builder = new StreamsBuilder();
    builder.stream("posts", Consumed.with(Serdes.String(), Serdes.String()))
        .flatMap((key, value) -> List.of(KeyValue.pair("ann", value), KeyValue.pair("bob", value), KeyValue.pair("cy", value)))
        .to("notices", Produced.with(Serdes.String(), Serdes.String()));
    new KafkaStreams(builder.build(), settings).start();
  }

  /** Converts records as Kafka Connect does. It stores no offset after the first outbox event, so the next run resends all later changes. */
  static void debezium(Properties settings, Map<String, Object> kafka) {
    var producer = new KafkaProducer<>(kafka, new ByteArraySerializer(), new ByteArraySerializer());
    var json = new JsonConverter();
    json.configure(Map.of("schemas.enable", false), false);
    var storesOffsets = new AtomicBoolean(true);
    DebeziumEngine.create(Connect.class).using(settings).using((isDone, message, error) -> {
      if (error != null) error.printStackTrace();
    }).notifying((events, committer) -> {
      for (var event : events) {
        var change = event.value();
        var topic = change.topic();
        var sent = new ProducerRecord<>(topic, json.fromConnectData(topic, change.keySchema(), change.key()),
            json.fromConnectData(topic, change.valueSchema(), change.value()));
        for (var header : change.headers())
          sent.headers().add(header.key(), new SimpleHeaderConverter().fromConnectHeader(topic, header.key(), header.schema(), header.value()));
        producer.send(sent);
        if (storesOffsets.get()) committer.markProcessed(event);
        if (topic.startsWith("outbox")) storesOffsets.set(false);
      }
      producer.flush();
      committer.markBatchFinished();
    }).build().run();
  }
}

record Payment(long id, String type) {}
