<!-- A jmx_exporter agent of version 1. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>kedge.parts</groupId><artifactId>jmx-exporter-1.0.1</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>io.prometheus.jmx</groupId><artifactId>jmx_prometheus_javaagent</artifactId><version>1.0.1</version>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
  </dependencies>
</project>
