<!-- The last jmx_exporter agent before version 1 changed the names of metrics. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>kedge.parts</groupId><artifactId>jmx-exporter-0.20.0</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>io.prometheus.jmx</groupId><artifactId>jmx_prometheus_javaagent</artifactId><version>0.20.0</version>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
  </dependencies>
</project>
