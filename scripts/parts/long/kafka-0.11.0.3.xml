<!-- Apache Kafka 0.11. Java 11 and later lack jaxb-api; log4j 1.2 comes along. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>kedge.parts</groupId><artifactId>kafka-0.11.0.3</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.11</artifactId><version>0.11.0.3</version></dependency>
    <dependency><groupId>javax.xml.bind</groupId><artifactId>jaxb-api</artifactId><version>2.3.1</version></dependency>
  </dependencies>
</project>
