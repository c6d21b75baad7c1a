<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: Apache-2.0 -->
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.varve</groupId>
    <artifactId>varve-parent</artifactId>
    <version>0.2.0</version>
    <relativePath>../../pom.xml</relativePath>
  </parent>

  <artifactId>varve-format-check</artifactId>
  <packaging>pom</packaging>
  <name>varve-format-check</name>
  <description>Checks the format of every Java file; with -Pformat it mends it.</description>

  <properties>
    <varve.format.mode>--dry-run --set-exit-if-changed</varve.format.mode>
    <varve.format.phase>verify</varve.format.phase>
    <varve.format.java>java</varve.format.java>
    <varve.format.exports>--add-exports=jdk.compiler/com.sun.tools.javac.api=ALL-UNNAMED --add-exports=jdk.compiler/com.sun.tools.javac.code=ALL-UNNAMED --add-exports=jdk.compiler/com.sun.tools.javac.file=ALL-UNNAMED --add-exports=jdk.compiler/com.sun.tools.javac.parser=ALL-UNNAMED --add-exports=jdk.compiler/com.sun.tools.javac.tree=ALL-UNNAMED --add-exports=jdk.compiler/com.sun.tools.javac.util=ALL-UNNAMED</varve.format.exports>
  </properties>

  <dependencies>
    <dependency>
      <groupId>com.google.googlejavaformat</groupId>
      <artifactId>google-java-format</artifactId>
      <version>${googlejavaformat.version}</version>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <groupId>org.codehaus.mojo</groupId>
        <artifactId>exec-maven-plugin</artifactId>
        <executions>
          <execution>
            <id>list</id>
            <phase>${varve.format.phase}</phase>
            <goals>
              <goal>exec</goal>
            </goals>
            <configuration>
              <executable>bash</executable>
              <workingDirectory>${project.basedir}/../..</workingDirectory>
              <arguments>
                <argument>-c</argument>
                <argument>find varve-* bench examples/java -path '*/src/*' -name '*.java'</argument>
              </arguments>
              <outputFile>${project.build.directory}/java-files</outputFile>
            </configuration>
          </execution>
          <execution>
            <!-- The id is what Maven shows when the check fails: it says the cure. -->
            <id>cure: run dev/format</id>
            <phase>${varve.format.phase}</phase>
            <goals>
              <goal>exec</goal>
            </goals>
            <configuration>
              <!-- The formatter of Java 25 runs on the JDK of the toolchain, not on Maven's. -->
              <toolchain>jdk</toolchain>
              <executable>${varve.format.java}</executable>
              <workingDirectory>${project.basedir}/../..</workingDirectory>
              <commandlineArgs>-XX:+UseSerialGC -XX:TieredStopAtLevel=1 ${varve.format.exports} -classpath %classpath com.google.googlejavaformat.java.Main ${varve.format.mode} @${project.build.directory}/java-files</commandlineArgs>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <profile>
      <id>skip-format-check</id>
      <activation>
        <property>
          <name>skipTests</name>
          <value>true</value>
        </property>
      </activation>
      <properties>
        <varve.format.phase>none</varve.format.phase>
      </properties>
    </profile>
    <!-- Maven runs on the JDK itself: no toolchain is used then, and "java" may be another one. -->
    <profile>
      <id>format-on-own-jdk</id>
      <activation>
        <jdk>[25,26)</jdk>
      </activation>
      <properties>
        <varve.format.java>${java.home}/bin/java</varve.format.java>
      </properties>
    </profile>
    <!-- "mvn -Pformat" -->
    <profile>
      <id>format</id>
      <properties>
        <varve.format.mode>--replace</varve.format.mode>
        <varve.format.phase>initialize</varve.format.phase>
      </properties>
    </profile>
  </profiles>
</project>
