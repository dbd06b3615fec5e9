<!-- Jolokia's JVM agent. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>kedge.parts</groupId><artifactId>jolokia-2.6.0</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.jolokia</groupId><artifactId>jolokia-agent-jvm</artifactId><version>2.6.0</version><classifier>javaagent</classifier>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
  </dependencies>
</project>
