// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.view.Internals;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// A snapshot is written straight into its layer, and resumes. Nothing invalid becomes a snapshot.
class ReplicaTransferTest {
  @TempDir Path root;
  private TestBed here;
  private TestBed there;
  private ReplicaLink link;

  @BeforeEach
  void open() {
    here = new TestBed(root.resolve("here")).withPool().withDisk("a", 4L * MIB);
    there = new TestBed(root.resolve("there")).withPool();
    link = new ReplicaLink(here, there);
    change(0, 2 * MIB, "one");
  }

  @AfterEach
  void close() {
    here.close();
    there.close();
  }

  private void change(long offset, int length, String snapshot) {
    byte[] bytes = new byte[length];
    new Random(snapshot.hashCode()).nextBytes(bytes);
    here.varve.data().write(at("a"), offset, new ByteArrayInputStream(bytes), length);
    here.varve.snapshots().create(at("a"), snapshot, SnapshotKindChoice.AUTO);
  }

  private Path interrupt() {
    assertThatThrownBy(() -> link.breakingAfter(MIB + 10_000).send("a"))
        .hasMessageContaining("broke");
    return TestBed.files(there.folder.resolve("receiving")).stream()
        .filter(file -> file.toString().endsWith(".qcow2"))
        .findFirst()
        .orElseThrow();
  }

  private void assertComplete() {
    assertThat(Arrays.mismatch(there.readAll("a"), here.readAll("a"))).isEqualTo(-1);
    assertThat(there.varve.upkeep().doctor(TestBed.POOL, DoctorSpec.LOOK).ailments()).isEmpty();
  }

  @Test
  void thePartialFileBecomesTheLayer() throws IOException {
    Object inode = Files.getAttribute(interrupt(), "unix:ino");

    CopyOutcome rest = link.send("a");

    assertThat(List.of(rest.resumedBytes(), rest.sentBytes())).containsOnly((long) MIB);
    assertThat(Files.getAttribute(there.varve.snapshots().show(at("a@one")).file(), "unix:ino"))
        .isEqualTo(inode);
    assertThat(TestBed.files(there.folder.resolve("receiving"))).isEmpty();
    assertComplete();
  }

  /// A dangling link stands for the file of a parallel transfer: it is listed, but cannot be read.
  @Test
  void aTransferIgnoresAPartialFileThatDisappears() throws IOException {
    Path gone = interrupt().resolveSibling("other.qcow2");
    Files.createSymbolicLink(gone, gone.resolveSibling("renamed.qcow2"));

    link.send("a");

    Files.delete(gone);
    assertComplete();
  }

  @Test
  void aTransferDeletesAbandonedPartialFiles() throws IOException {
    Path abandoned = Files.createFile(interrupt().resolveSibling("other.qcow2"));
    Files.setLastModifiedTime(abandoned, FileTime.fromMillis(0));

    link.send("a");

    assertThat(abandoned).doesNotExist();
    assertComplete();
  }

  @Test
  void aTransferResumesFromAnOlderCheckpoint() throws IOException {
    Path checkpoint = Path.of(interrupt().toString().replace(".qcow2", ".checkpoint"));
    byte[] older = Files.readAllBytes(checkpoint);
    assertThatThrownBy(() -> link.breakingAfter(MIB / 2 + 10_000).send("a"))
        .hasMessageContaining("broke");
    Files.write(checkpoint, older);

    assertThat(link.send("a").resumedBytes()).isEqualTo(MIB);
    assertComplete();
  }

  @Test
  void aTransferRestartsIfItsRangesHaveChanged() {
    interrupt();
    ReplicaLink merged =
        link.filtered(text -> text.replaceFirst("(\nchanges \\d+ 0 \\d+ )", "$10"));

    assertThat(merged.send("a").resumedBytes()).isZero();
    assertComplete();
  }

  @ParameterizedTest
  @ValueSource(strings = {".qcow2", ".checkpoint"})
  void aDamagedPartialTransferRestarts(String file) throws IOException {
    Files.writeString(Path.of(interrupt().toString().replace(".qcow2", file)), "damaged");

    assertThat(link.send("a").resumedBytes()).isZero();
    assertComplete();
  }

  @ParameterizedTest
  @ValueSource(strings = {"fill", "overlay", "publish", "commit"})
  void aReceiverThatDiesIsRecovered(String step) {
    Varve dying =
        there.again((verb, at) -> {
          if (verb.equals("snapshot-receive") && at.equals(step)) {
            throw new StackOverflowError("killed");
          }
        });
    assertThatThrownBy(() -> link.breakingAfter(1L << 40).receivedBy(dying).send("a"))
        .hasMessageContaining("broke");

    link.send("a");

    assertThat(there.varve.snapshots().list(at("a")))
        .extracting(SnapshotView::name)
        .containsExactly("one");
    assertComplete();
  }

  @Test
  void aLocalTransferResumesAfterItWasCancelled() {
    here.varve.pools().create(PoolSpec.virtual("q", root.resolve("q")));
    ProgressListener cancelling =
        (phase, done, _) -> {
          if (phase.equals("send") && done >= MIB) {
            throw new CancellationException();
          }
        };
    Varve view = Internals.of(here.varve).view(cancelling, Set.of());
    try (Copies.Connection connection = view.copies().connect("q", null)) {
      assertThatThrownBy(() -> connection.send(at("p/a"), "a", "q", false))
          .isInstanceOf(CancelledException.class);
    }

    try (Copies.Connection connection = here.varve.copies().connect("q", null)) {
      CopyOutcome rest = connection.send(at("p/a"), "a", "q", false);
      assertThat(List.of(rest.resumedBytes(), rest.sentBytes())).containsOnly((long) MIB);
    }
    assertThat(Arrays.mismatch(here.readAll("q/a"), here.readAll("p/a"))).isEqualTo(-1);
  }

  @Test
  void aFlippedBitIsRefused() {
    ReplicaLink noisy =
        link.filtered(text ->
            text.length() < 100_000 ? text : (char) (text.charAt(0) ^ 1) + text.substring(1));

    assertThatThrownBy(() -> noisy.breakingAfter(1L << 40).send("a"))
        .hasMessageContaining("checksum");
    assertThat(there.varve.disks().list(null)).isEmpty();
  }

  /// @param frames each is a type, an offset and a length
  @ParameterizedTest
  @CsvSource({
    "4096, 512, D:0:512 E:0:1, done",
    "4096, 512, D:4000:512 E:0:1, expected+a+range",
    "4096, 512, D:-512:512 E:0:1, expected+a+range",
    "4096, 512, D:512:256 D:0:256 E:0:2, expected+a+range",
    "4096, 0, Z:512:9223372036854775807 E:0:1, expected+a+range",
    "4096, 512, D:0:2000000 E:0:1, a+frame+has",
    "4096, 512, D:0:1024 E:0:1, more+data",
    "4096, 1024, D:0:512 E:0:1, less+data",
    "4096, 512, D:0:512 E:0:2, is+missing",
    "4097, 0, E:0:0, copy+protocol",
    "4611686018427387904, 0, E:0:0, refused",
    "1125899906842624, 1125899906842624, E:0:0, NO_SPACE"
  })
  void framesAreValidated(long size, long announced, String frames, String answer)
      throws IOException {
    ByteArrayOutputStream request = new ByteArrayOutputStream();
    UUID id = new UUID(1, 1);
    request.write(
        "put a %s%%2F%1$s %1$s - %% one 1 false %% 1\nchanges %d 0 %d 00 true\n"
            .formatted(id, size, announced)
            .getBytes(UTF_8));
    for (String frame : frames.split(" ", -1)) {
      String[] fields = frame.split(":", -1);
      int length = fields[0].equals("D") ? Integer.parseInt(fields[2]) : 0;
      request.write(
          frame(
              frame.charAt(0),
              Long.parseLong(fields[1]),
              Long.parseLong(fields[2]),
              new byte[length]));
    }
    // A checksum file without entries.
    ByteBuffer checksums =
        ByteBuffer.allocate(64).put("VARVSUM1".getBytes(UTF_8)).putLong(40, size);
    seal(checksums.array(), 56);
    seal(checksums.array(), 60);
    request.write("checksums 64\n".getBytes(UTF_8));
    request.write(frame('D', 0, 64, checksums.array()));
    request.write(frame('E', 0, 1, new byte[0]));
    ByteArrayOutputStream answers = new ByteArrayOutputStream();

    try {
      there
          .varve
          .copies()
          .receive("p", null, new ByteArrayInputStream(request.toByteArray()), answers);
    } catch (DamagedException e) {
      assertThat(e.code()).isEqualTo(ProblemCode.DAMAGED_STREAM);
    }

    assertThat(answers.toString(UTF_8)).contains(answer);
    assertThat(there.varve.disks().list(null)).hasSize(answer.equals("done") ? 1 : 0);
  }

  private static byte[] frame(char type, long offset, long length, byte[] data) {
    ByteBuffer bytes = ByteBuffer.allocate(21 + data.length);
    bytes.put((byte) type).putLong(offset).putLong(length).put(data);
    seal(bytes.array(), bytes.position());
    return bytes.array();
  }

  /// Stores the CRC32C of the first `length` bytes after them.
  private static void seal(byte[] bytes, int length) {
    CRC32C crc = new CRC32C();
    crc.update(bytes, 0, length);
    ByteBuffer.wrap(bytes).putInt(length, (int) crc.getValue());
  }
}
