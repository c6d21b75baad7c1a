// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.serve.ExportControl;
import io.varve.engine.view.Internals;
import io.varve.server.client.ServeLink;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What no program should send. The server tells what is wrong, and goes on.
class ApiRequestTest {
  @TempDir Path folder;

  @Test
  void aWrongRequestIsAnsweredAsOne() throws IOException {
    try (ServerBed bed = new ServerBed(folder)) {
      String[][] wrong = {
        {"POST", "/api/v1/exports", "{"},
        {"POST", "/api/v1/exports", "[]"},
        {"POST", "/api/v1/exports", "{\"disk\":[7]}"},
        {"POST", "/api/v1/exports", "{\"disk\":\"../../x\"}"},
        {"POST", "/api/v1/exports", " ".repeat(2 << 20) + "{}"},
        {"POST", "/api/v1/exports", "[".repeat(100_000)},
        {"POST", "/api/v1/open-disks/switch", "{\"layers\":[{\"device\":\"x\"}]}"},
        {"POST", "/api/v1/pools/p/disks", "{\"name\":[\"a\"],\"size\":\"1M\"}"},
        {"POST", "/api/v1/pools/p/disks", "{\"name\":null,\"size\":\"1M\"}"},
        {"POST", "/api/v1/pools/p/disks", "{\"name\":\"a\",\"size\":\"1M\",\"more\":1}"},
        {"GET", "/api/v1/disks?a=%zz", null},
        {"GET", "/api/v1/disks/%zz", null},
        {"GET", "/api/v1/[", null},
      };
      for (String[] each : wrong) {
        assertThat(bed.call(each[0], each[1], each[2]).status())
            .as("%s %.40s", each[1], each[2])
            .isEqualTo(400);
      }
      assertThat(bed.call("GET", "/api/v1/open-disks", null).status()).isEqualTo(200);
    }
  }

  /// Whatever was served, by the words that people type.
  @Test
  void detachesWhatWasAttachedByAnyOfItsNames() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", 1 << 20).withDisk("b", 1 << 20)) {
      ExportControl running = Internals.of(bed.verbs).diskHost().exports();
      running.detach("a", false);
      running.detach("p/b", false);
      assertThat(running.list()).isEmpty();
      for (String word : List.of("p", "a*", "?", "p/?")) {
        bed.server.exports().add(word);
        assertThat(running.list()).as(word).isNotEmpty();
        running.detach(word, false);
        assertThat(running.list()).as(word).isEmpty();
      }
      assertThatThrownBy(() -> running.detach("x*", false)).hasMessageContaining("'x*'");
    }
  }

  @Test
  void aWrongMethodIsAnsweredWithTheRightOnes() throws IOException {
    try (ServerBed bed = new ServerBed(folder);
        SocketChannel channel =
            SocketChannel.open(UnixDomainSocketAddress.of(bed.sockets.resolve(ServeLink.SOCKET)))) {
      channel.write(
          StandardCharsets.UTF_8.encode(
              "DELETE /api/v1/pools HTTP/1.1\r\nHost: varve\r\nConnection: close\r\n\r\n"));
      assertThat(
              new String(Channels.newInputStream(channel).readAllBytes(), StandardCharsets.UTF_8))
          .startsWith("HTTP/1.1 405")
          .contains("Allow: GET, POST\r\n");
      assertThat(bed.call("POST", "/metrics", "{}").status()).isEqualTo(405);
      assertThat(bed.call("GET", "/api/v1/none", null).status()).isEqualTo(404);
    }
  }

  @Test
  void wrongJsonIsExplainedInPlainWords() throws IOException {
    try (ServerBed bed = new ServerBed(folder)) {
      for (String body : List.of("{", "{\"a\":NaN}", "{/**/}", "[}")) {
        assertThat(bed.call("POST", "/api/v1/exports", body).body())
            .containsPattern("\"invalid JSON: see line 1, column \\d+\"");
      }
      for (String body : List.of("[".repeat(2000), "9".repeat(3000))) {
        assertThat(bed.call("POST", "/api/v1/exports", body).body())
            .contains("too deep, or has a value that is too large");
      }
    }
  }

  @Test
  void aRelativePathIsRefused() throws IOException {
    try (ServerBed bed = new ServerBed(folder)) {
      String[][] relative = {
        {"/pools/p/disks/a/exports", "{\"file\":\"out\"}"},
        {"/pools/p/disks/a/exports?file=out", "{}"},
        {"/pools", "{\"name\":\"q\",\"folder\":\"q\"}"},
        {"/vms", "{\"name\":\"v\",\"address\":\"qmp:v.sock\"}"},
      };
      for (String[] each : relative) {
        assertThat(bed.call("POST", "/api/v1" + each[0], each[1]).body())
            .contains("\"status\":400", "must be an absolute path");
      }
    }
  }
}
