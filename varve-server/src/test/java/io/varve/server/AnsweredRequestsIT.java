// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.SnapshotKindChoice;
import io.varve.nbd.ClientOptions;
import io.varve.nbd.NbdAddress;
import io.varve.nbd.NbdClient;
import io.varve.testkit.QemuTools;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;

/// Whatever requests a server has answered, the next server shows the same disk after a kill.
@Tag("interop")
class AnsweredRequestsIT {
  private static final int SIZE = 16 << 20;
  private static final int SECTOR = 512;
  private static final int LONGEST = 200 << 10;

  @TempDir Path folder;

  @SeededTest(1)
  @Tag("slow")
  void theDiskIsTheSameAfterAKill(RandomGenerator random) throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
        client.run("write -P 255 0 " + SIZE);
        snapshot(bed, "base");
      }
      bed.end();
      try (ServerProcess first = new ServerProcess(bed.home, bed.sockets);
          NbdShell client = new NbdShell(bed.uri("p/a"))) {
        for (int left = random.nextInt(3); left > 0; left--) {
          change(client, random, "write -P %d".formatted(left), "write -z");
          if (random.nextBoolean()) {
            client.run("flush");
          } else {
            snapshot(bed, "s" + left);
          }
        }
        // A discard leaves parts of clusters as they are: these show data of the backing file.
        change(client, random, "write -P 7", "write -P 8", "write -z", "write -z -u", "discard");
        ByteBuffer before = content(bed);

        first.kill();

        try (ServerProcess next = new ServerProcess(bed.home, bed.sockets)) {
          assertThat(content(bed).mismatch(before))
              .as("first other byte; %s", next.said)
              .isEqualTo(-1);
        }
      }
      assertThat(QemuTools.require().check(bed.verbs.disks().path(at("a"))).corruptions()).isZero();
    }
  }

  private static void snapshot(ServerBed bed, String name) {
    bed.verbs.snapshots().create(at("a"), name, SnapshotKindChoice.AUTO);
  }

  private static void change(NbdShell client, RandomGenerator random, String... commands)
      throws IOException {
    for (int i = 0; i < 100; i++) {
      int offset = random.nextInt((SIZE - LONGEST) / SECTOR) * SECTOR;
      int length = random.nextInt(1, LONGEST / SECTOR) * SECTOR;
      client.run("%s %d %d".formatted(commands[random.nextInt(commands.length)], offset, length));
    }
  }

  private static ByteBuffer content(ServerBed bed) throws IOException {
    try (NbdClient reader =
        NbdClient.open(NbdAddress.parse(bed.uri("p/a")), ClientOptions.readOnly())) {
      ByteBuffer all = ByteBuffer.allocate(SIZE);
      reader.read(0, all);
      return all.flip();
    }
  }
}
