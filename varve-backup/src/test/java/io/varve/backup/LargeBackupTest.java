// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.management.ThreadMXBean;
import io.varve.backup.restic.PasswordlessRepository;
import io.varve.engine.RefusedException;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.engine.replica.SnapshotContent;
import io.varve.image.diff.internal.DiffReader;
import io.varve.testkit.Extended;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Backups of many large disks, whose tree approaches its limit.
class LargeBackupTest {
  private static final int MIB = 1 << 20;
  private static final long TIB = 1L << 40;
  private static final UUID SOURCE = new UUID(1, 1);

  @TempDir Path root;

  private final List<String> warnings = new ArrayList<>();
  private final Repository.Environment environment =
      new Repository.Environment(
          () -> Instant.parse("2027-01-15T08:00:00Z"),
          "host",
          Map.of(),
          (_, _, _) -> {},
          warnings::add);
  private Repositories home;
  private Repositories.Entry entry;

  @BeforeEach
  void create() throws IOException {
    home = new Repositories(root.resolve("home"));
    entry =
        PasswordlessRepository.create(new RepositorySettings(root + "/store", null, null, 0, null));
    try (Repository repository = open()) {
      repository.recordKeys(true);
    }
  }

  private Repository open() throws IOException {
    return Repository.open(home, entry, environment, false);
  }

  /// Each disk has its number in its first byte, then [#chunk]s, and never changes.
  private final class ThinDisks implements ReplicaReader {
    private int fullReads;
    private int furtherChunks;

    @Override
    public ReplicaInventory list() {
      throw new UnsupportedOperationException();
    }

    @Override
    public void copyFile(UUID state, String file, OutputStream out) {
      throw new UnsupportedOperationException();
    }

    @Override
    public SnapshotContent open(String address, UUID snapshot) {
      return null;
    }

    @Override
    public SnapshotChanges changes(String address, UUID base, UUID snapshot) {
      return new SnapshotChanges() {
        @Override
        public Summary summary() {
          return new Summary(0, 0, 1, "");
        }

        @Override
        public void transfer(long from, DiffReader.Receiver sink) throws IOException {
          if (base == null) {
            fullReads++;
            sink.data(0, ByteBuffer.wrap(new byte[] {(byte) snapshot.getMostSignificantBits()}));
            for (int chunk = 1; chunk <= furtherChunks; chunk++) {
              sink.data((long) chunk * ChunkList.SMALLEST, chunk(chunk));
            }
          }
        }

        @Override
        public void close() {}
      };
    }

    @Override
    public void close() {}
  }

  /// Every third one is incompressible, and some are equal.
  private static ByteBuffer chunk(int number) {
    byte[] content = new byte[ChunkList.SMALLEST];
    if (number % 3 == 0) {
      new Random(number).nextBytes(content);
    } else {
      content[number / 2] = 1;
    }
    return ByteBuffer.wrap(content);
  }

  private final ThinDisks thin = new ThinDisks();

  private static ReplicaSnapshot snapshot(int disk, int number, long size) {
    UUID id = new UUID(disk, number);
    return Manifest.portable(id, id, "s" + number, Instant.ofEpochSecond(number), size, "");
  }

  private BackupTarget.Source source(int disks, long size, int snapshots) {
    List<BackupTarget.Disk> all = new ArrayList<>();
    for (int disk : IntStream.rangeClosed(1, disks).toArray()) {
      List<ReplicaSnapshot> history =
          IntStream.rangeClosed(1, snapshots).mapToObj(each -> snapshot(disk, each, size)).toList();
      UUID id = new UUID(disk, 0);
      all.add(
          new BackupTarget.Disk(
              "d" + disk, "p/d" + disk, id, 0, history.getLast(), history, id, false, List.of()));
    }
    return new BackupTarget.Source("files", SOURCE, null, all, thin, false, null, null);
  }

  private Backup write(BackupTarget.Source source) throws IOException {
    try (Repository repository = open()) {
      return repository.write(source, _ -> null, false, ZoneOffset.UTC).backup();
    }
  }

  private Manifest manifest(BackupTarget.Source source, List<Backup> history) {
    return new BackupWriter(null, environment, source, history).manifest(SOURCE, null, 0, null);
  }

  @Test
  void thinDisksAreContinuedCheckedAndRestored() throws IOException {
    backUpAndRestoreEightDisks(1L << 30, 256 << 10);
  }

  /// Their tree has 562 MB of JSON, more than half of the test's heap.
  @Test
  @Extended
  @Tag("slow")
  void soAreEightOfOneTebibyte() throws IOException {
    backUpAndRestoreEightDisks(TIB, MIB);
  }

  private void backUpAndRestoreEightDisks(long size, int chunkSize) throws IOException {
    write(source(8, size, 1));
    Backup second = write(source(8, size, 2));

    assertThat(warnings).isEmpty();
    assertThat(thin.fullReads).isEqualTo(8);
    try (Repository repository = open()) {
      assertThat(repository.check(second::equals, true).problems()).isEmpty();
    }
    try (ReplicaReader reader = open().reader(List.of(second))) {
      for (int disk = 1; disk <= 8; disk++) {
        try (SnapshotContent content = reader.open("d" + disk, new UUID(disk, 2))) {
          ByteBuffer first = ByteBuffer.allocate(1);
          content.read(0, first);
          assertThat(first.get(0)).isEqualTo((byte) disk);
          assertThat(content.map(0, size))
              .containsExactly(new SnapshotContent.Extent(0, chunkSize));
        }
      }
    }
  }

  /// The tree has a million holes, so an object for each would take at least 16 MiB.
  @Test
  void holesAreNotProcessedOneByOne() throws IOException {
    write(source(1, 16 * TIB, 1));
    assertThat(check()).isEmpty();

    long start = allocatedBytes();
    write(source(1, 16 * TIB, 2));
    long written = allocatedBytes();
    assertThat(check()).isEmpty();
    long checked = allocatedBytes();

    assertThat(thin.fullReads).isOne();
    assertThat(written - start).isLessThan(12 * MIB);
    assertThat(checked - written).isLessThan(12 * MIB);
  }

  @Test
  void aRestoreReusesItsBuffers() throws IOException {
    thin.furtherChunks = 300;
    Backup backup = write(source(1, 1L << 30, 1));
    Set<byte[]> buffers = Collections.newSetFromMap(new IdentityHashMap<>());
    List<Integer> intact = new ArrayList<>();

    try (ReplicaReader reader = open().reader(List.of(backup));
        SnapshotChanges changes = reader.changes("d1", null, new UUID(1, 1))) {
      changes.transfer(
          ChunkList.SMALLEST,
          new DiffReader.Receiver() {
            @Override
            @SuppressWarnings("ByteBufferBackingArray") // Only its identity is used.
            public void data(long start, ByteBuffer bytes) {
              buffers.add(bytes.array());
              int number = (int) (start / ChunkList.SMALLEST);
              if (bytes.equals(chunk(number))) {
                intact.add(number);
              }
            }

            @Override
            public void zero(long start, long length) {}
          });
    }

    assertThat(intact).hasSize(300).isSorted();
    // Four batches of 16 chunks are in flight.
    assertThat(buffers.size()).isLessThanOrEqualTo(64);
  }

  private List<String> check() throws IOException {
    try (Repository repository = open()) {
      return repository.check(_ -> true, false).problems();
    }
  }

  private static long allocatedBytes() {
    return ((ThreadMXBean) ManagementFactory.getThreadMXBean()).getCurrentThreadAllocatedBytes();
  }

  @Test
  void chunksGrowIfTheTreeCouldExceedItsLimit() {
    Manifest fitting = manifest(source(30, TIB, 1), List.of());
    assertThat(fitting.disks()).allMatch(disk -> disk.chunkSize() == MIB);

    Backup base = new Backup("", Instant.EPOCH, "", fitting, null, null);
    assertThat(manifest(source(31, TIB, 2), List.of(base)).disks())
        .allMatch(disk -> disk.chunkSize() == 2 * MIB);
  }

  @Test
  void disksThatNoTreeCanDescribeAreRefusedBeforeAnyUpload() {
    assertThat(manifest(source(488, TIB, 1), List.of()).disks()).hasSize(488);

    assertThatThrownBy(() -> write(source(490, TIB, 1)))
        .isInstanceOf(RefusedException.class)
        .hasMessageContaining("488 TiB");
    assertThat(thin.fullReads).isZero();
  }
}
