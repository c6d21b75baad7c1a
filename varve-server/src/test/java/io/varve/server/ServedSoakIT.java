// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.testkit.QemuTools;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Clients write to two disks without a pause. Beside them snapshots come each second and go again,
/// layers are merged, clones are made, and the server is killed. `varve.iterations` is the number
/// of minutes; the last third of them belongs to one server, whose memory and descriptors are
/// watched.
@Tag("interop")
class ServedSoakIT {
  private static final int BLOCKS = 4096;
  private static final int CLIENTS = 2;
  private static final int KEPT = 5;
  private static final List<String> DISKS = List.of("a", "b");

  @TempDir Path folder;
  private final List<List<SoakClient>> clients = new ArrayList<>();
  private final Deque<DiskAddress> snapshots = new ArrayDeque<>();

  @Test
  void nothingIsLostAndNothingGrows() throws Exception {
    String iterations = System.getProperty("varve.iterations", "");
    Duration whole =
        iterations.isBlank()
            ? Duration.ofSeconds(12)
            : Duration.ofMinutes(Long.parseLong(iterations));
    long killEvery = Math.min(60, whole.toSeconds() / 4);
    try (ServerBed bed = new ServerBed(folder)) {
      for (String disk : DISKS) {
        bed.withDisk(disk, (long) BLOCKS * SoakClient.BLOCK);
      }
      bed.end();
      ServerProcess server = new ServerProcess(bed.home, bed.sockets);
      List<Thread> threads = start(bed);
      Growth growth = new Growth();
      long begin = System.nanoTime();
      long killed = 0;
      for (int i = 1; seconds(begin) < whole.toSeconds(); i++) {
        long next = seconds(begin) + 1;
        if (seconds(begin) < whole.toSeconds() * 2 / 3 && seconds(begin) >= killed + killEvery) {
          server.kill();
          server = new ServerProcess(bed.home, bed.sockets);
          growth = new Growth();
          killed = seconds(begin);
        }
        step(bed, i);
        growth.look(server, i);
        while (seconds(begin) < next) {
          Thread.sleep(10);
        }
      }
      clients.forEach(each -> each.forEach(SoakClient::end));
      for (Thread thread : threads) {
        thread.join();
      }
      server.close();
      growth.requireFlat();
      for (int i = 0; i < DISKS.size(); i++) {
        judge(bed, DISKS.get(i), clients.get(i), moments(clients.get(i)));
        Path file = bed.verbs.disks().path(at(DISKS.get(i)));
        assertThat(QemuTools.require().check(file).corruptions()).isZero();
      }
    }
  }

  private static long seconds(long since) {
    return (System.nanoTime() - since) / 1_000_000_000;
  }

  private List<Thread> start(ServerBed bed) {
    List<Thread> threads = new ArrayList<>();
    int part = BLOCKS / CLIENTS;
    for (String disk : DISKS) {
      List<SoakClient> all = new ArrayList<>();
      for (int i = 0; i < CLIENTS; i++) {
        all.add(new SoakClient(bed.uri("p/" + disk), i * part, part, threads.size()));
        threads.add(Thread.ofPlatform().start(all.getLast()));
      }
      clients.add(all);
    }
    return threads;
  }

  private static List<SoakClient.Moment> moments(List<SoakClient> of) {
    return of.stream().map(SoakClient::now).toList();
  }

  /// A snapshot, and every few seconds a clone. Older snapshots go, and at times the newest.
  private void step(ServerBed bed, int i) throws IOException {
    clients.forEach(each -> each.forEach(SoakClient::requireGood));
    int which = i % DISKS.size();
    String disk = DISKS.get(which);
    List<SoakClient> writers = clients.get(which);
    List<SoakClient.Moment> before = moments(writers);
    DiskAddress snapshot = at(disk + "@s" + i);
    bed.verbs.snapshots().create(at(disk), "s" + i, SnapshotKindChoice.AUTO);
    judge(bed, snapshot.toString(), writers, before);
    if (i % 7 < 2) {
      bed.verbs.snapshots().delete(snapshot);
    } else {
      snapshots.add(snapshot);
    }
    if (i % 5 == 0) {
      before = moments(writers);
      bed.verbs.clones().fast(at(disk), "c" + i);
      judge(bed, "c" + i, writers, before);
      bed.verbs.disks().delete(at("c" + i), true, Duration.ZERO);
      // The snapshot that the clone stood on goes with the others.
      bed.verbs.snapshots().list(at(disk)).stream()
          .map(each -> at(disk + "@" + each.name()))
          .filter(each -> !snapshots.contains(each))
          .forEach(snapshots::add);
    }
    while (snapshots.size() > KEPT) {
      bed.verbs.snapshots().delete(snapshots.remove());
    }
    if (i % 3 == 0) {
      bed.verbs.jobs().runAll("p");
    }
  }

  private static void judge(
      ServerBed bed, String source, List<SoakClient> writers, List<SoakClient.Moment> before) {
    ByteArrayOutputStream content = new ByteArrayOutputStream();
    bed.verbs.data().read(at(source), 0, (long) BLOCKS * SoakClient.BLOCK, content);
    byte[] disk = content.toByteArray();
    for (int i = 0; i < writers.size(); i++) {
      writers.get(i).requireIn(disk, before.get(i), source);
    }
  }

  /// What one server takes of the host, from when it has warmed up.
  private final class Growth {
    private static final int WARM = 60;
    private final List<Long> descriptors = new ArrayList<>();
    private final List<Long> memory = new ArrayList<>();

    void look(ServerProcess server, int i) throws IOException {
      descriptors.add(server.descriptors());
      memory.add(server.memory());
      if (i % 30 == 0) {
        long slowest =
            clients.stream()
                .flatMap(List::stream)
                .mapToLong(SoakClient::slowestMillis)
                .max()
                .orElse(0);
        System.out.printf(
            "%d snapshots, %d requests, slowest %d ms, %d descriptors, %d MB%n",
            i,
            clients.stream().flatMap(List::stream).mapToLong(SoakClient::requests).sum(),
            slowest,
            descriptors.getLast(),
            memory.getLast() >> 20);
      }
    }

    void requireFlat() {
      if (descriptors.size() > 3 * WARM) {
        List<Long> early = descriptors.subList(WARM, 2 * WARM);
        List<Long> late = descriptors.subList(descriptors.size() - WARM, descriptors.size());
        assertThat(most(late)).isLessThanOrEqualTo(most(early) + 20);
        early = memory.subList(WARM, 2 * WARM);
        late = memory.subList(memory.size() - WARM, memory.size());
        assertThat(most(late)).isLessThanOrEqualTo(most(early) * 5 / 4);
      }
    }

    private static long most(List<Long> of) {
      return of.stream().mapToLong(Long::longValue).max().orElse(0);
    }
  }
}
