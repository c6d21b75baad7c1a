// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PipedInputStream;
import java.io.PipedOutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Copies between two homes that know nothing of each other, over a pair of pipes.
class CopiesTest {
  private static final int MIB = TestBed.MIB;
  private static final int PIPE = 1 << 16;

  private TestBed here;
  private TestBed there;

  @BeforeEach
  void open(@TempDir Path folder) {
    here = new TestBed(folder.resolve("here")).withPool().withDisk("a", 8L * MIB);
    there = new TestBed(folder.resolve("there")).withPool();
  }

  @AfterEach
  void close() {
    here.close();
    there.close();
  }

  private CopyOutcome send(long breaksAfter) throws Exception {
    return send("p/a", breaksAfter);
  }

  private CopyOutcome send(String disk, long breaksAfter) throws Exception {
    return send(disk, "there:p", breaksAfter);
  }

  private CopyOutcome send(String disk, String to, long breaksAfter) throws Exception {
    return send(disk, "a", to, breaksAfter);
  }

  private CopyOutcome send(String disk, String as, String to, long breaksAfter) throws Exception {
    PipedInputStream toThere = new PipedInputStream(PIPE);
    PipedInputStream toHere = new PipedInputStream(PIPE);
    OutputStream out = new PipedOutputStream(toThere);
    try (OutputStream back = new PipedOutputStream(toHere)) {
      Thread receiver =
          Thread.ofPlatform()
              .start(() -> {
                try (toThere;
                    back) {
                  there.varve.copies().receive(TestBed.POOL, null, toThere, back);
                } catch (VarveException | IOException _) {
                  // The sender tells.
                }
              });
      try (Copies.Connection connection =
          here.varve.copies().connect(toHere, new Breaking(out, breaksAfter))) {
        return connection.send(DiskAddress.parseDisk(disk), as, to, true);
      } finally {
        out.close();
        receiver.join();
      }
    }
  }

  private CopyOutcome send() throws Exception {
    return send(Long.MAX_VALUE);
  }

  /// A connection that breaks.
  private static final class Breaking extends FilterOutputStream {
    private long left;

    Breaking(OutputStream out, long after) {
      super(out);
      this.left = after;
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
      out.write(bytes, offset, Math.clamp(left, 0, length));
      left -= length;
      if (left < 0) {
        out.close();
        throw new IOException("Broken pipe");
      }
    }
  }

  private void snapshot(String name) {
    here.varve.snapshots().create(at("a"), name, SnapshotKindChoice.AUTO);
  }

  private static List<String> names(TestBed bed) {
    return bed.varve.snapshots().list(at("a")).stream().map(SnapshotView::name).toList();
  }

  private void writeNoise(int length) {
    byte[] bytes = new byte[length];
    new Random(7).nextBytes(bytes);
    here.varve.data().write(at("a"), 0, new ByteArrayInputStream(bytes), length);
  }

  @Test
  void aDiskIsSentTwiceWithinOneSecond() throws Exception {
    here.clockStands();
    here.write("a", 0, 1, 512);
    send();
    here.write("a", 0, 2, 512);
    send();

    assertThat(there.read("a", 0)).isEqualTo(2);
  }

  @Test
  void aCopyFollowsFromSnapshotToSnapshot() throws Exception {
    here.write("a", 0, 1, MIB);
    snapshot("one");
    here.write("a", MIB, 2, MIB);
    snapshot("two");
    assertThat(send().sent()).containsExactly("one", "two");
    here.write("a", 0, 3, 512);
    snapshot("three");
    CopyOutcome next = send();
    assertThat(next.base()).isEqualTo("two");
    assertThat(next.sent()).containsExactly("three");
    assertThat(next.sentBytes()).isLessThan(200_000);
    assertThat(names(there)).containsExactly("one", "two", "three");
    for (String state : List.of("a", "a@one", "a@two")) {
      assertThat(there.readAll(state)).isEqualTo(here.readAll(state));
    }
    assertThat(send().sent()).as("nothing has changed").isEmpty();
  }

  private CopyOutcome sendClone(long breaksAfter) throws Exception {
    return send("p/clone", "clone", "there:p", breaksAfter);
  }

  private void cloneOfNoise() {
    writeNoise(6 * MIB);
    snapshot("golden");
    here.varve.clones().fast(at("a@golden"), "clone");
    here.write("clone", 0, 5, 512);
  }

  @Test
  void aCloneGoesOnFromTheCopyOfItsOriginal() throws Exception {
    cloneOfNoise();
    send();
    assertThat(sendClone(Long.MAX_VALUE).sentBytes()).isLessThan(200_000);
    assertThat(there.readAll("clone")).isEqualTo(here.readAll("clone"));
    assertThat(there.varve.disks().show(at("clone")).clonedFrom()).isEqualTo("a@golden");
    here.write("clone", MIB, 6, 512);
    assertThat(sendClone(Long.MAX_VALUE).sentBytes()).isLessThan(200_000);
    assertThat(there.readAll("clone")).isEqualTo(here.readAll("clone"));
    assertThat(there.readAll("a")).isEqualTo(here.readAll("a"));
    assertThat(sendClone(Long.MAX_VALUE).sent()).as("nothing has changed").isEmpty();
  }

  @Test
  void aCloneIsSentWholeWhereItsOriginalHasNoCopy() throws Exception {
    cloneOfNoise();
    assertThat(sendClone(Long.MAX_VALUE).sentBytes()).isEqualTo(6L * MIB);
    assertThat(there.readAll("clone")).isEqualTo(here.readAll("clone"));
  }

  @Test
  void aCloneThatWasCreatedThereAndNotFilledIsContinued() throws Exception {
    cloneOfNoise();
    send();
    ReplicaLink link = new ReplicaLink(here, there);
    Varve failing =
        there.again((verb, _) -> {
          if (verb.equals("snapshot-receive")) {
            throw new UncheckedIOException(new IOException("No space left on device"));
          }
        });
    assertThatThrownBy(() -> link.receivedBy(failing).send("clone"))
        .isInstanceOf(RefusedException.class);
    assertThat(there.varve.snapshots().list(at("clone"))).isEmpty();
    assertThat(link.send("clone").sentBytes()).isLessThan(200_000);
    assertThat(there.readAll("clone")).isEqualTo(here.readAll("clone"));
  }

  @Test
  void aDiskWithoutSnapshotsGetsOneForTheCopyAlone() throws Exception {
    here.write("a", 0, 1, MIB);
    assertThat(send().sent()).hasSize(1);
    here.write("a", 0, 2, MIB);
    send();
    assertThat(names(here)).hasSize(1);
    assertThat(names(there)).hasSize(2);
    assertThat(there.readAll("a")).isEqualTo(here.readAll("a"));
  }

  @Test
  void aStreamThatWasCutGoesOnWhereItStopped() throws Exception {
    writeNoise(6 * MIB);
    snapshot("one");
    assertThatThrownBy(() -> send(4L * MIB))
        .isInstanceOf(StoreException.class)
        .hasMessageContaining("broke");
    CopyOutcome rest = send();
    assertThat(rest.resumedBytes()).isGreaterThan(3L * MIB);
    assertThat(rest.sentBytes()).isLessThan(3L * MIB);
    assertThat(there.readAll("a")).isEqualTo(here.readAll("a"));
    assertThat(TestBed.files(there.folder.resolve("receiving"))).isEmpty();
  }

  @Test
  void whatBothSidesHaveIsHeldHereUntilThereIsSomethingNewer() throws Exception {
    snapshot("one");
    send();
    assertThatThrownBy(() -> here.varve.snapshots().delete(at("a@one")))
        .isInstanceOf(RefusedException.class)
        .hasMessageContaining("copy to there:p");
    here.write("a", 0, 1, 512);
    snapshot("two");
    CopyView behind = here.varve.copies().list().getFirst();
    assertThat(behind.base()).isEqualTo("one");
    assertThat(behind.behind()).isEqualTo(1);
    send();
    here.varve.snapshots().delete(at("a@one"));
    assertThat(here.varve.copies().list().getFirst().behind()).isZero();
    here.varve.copies().forget(at("a"), "there:p");
    here.varve.snapshots().delete(at("a@two"));
    assertThat(here.varve.copies().list()).isEmpty();
  }

  @Test
  void aCopyThatWasChangedKeepsTheChanges() throws Exception {
    snapshot("one");
    send();
    there.write("a", 0, 9, 512);
    here.write("a", 0, 1, 512);
    snapshot("two");
    send();
    assertThat(there.read("a", 0)).isEqualTo(9);
    assertThat(there.read("a@two", 0)).isEqualTo(1);
  }

  @Test
  void aShortNameGoesOnToMeanTheDiskThatWasCopied(@TempDir Path usb) throws Exception {
    here.varve.pools().create(PoolSpec.virtual("usb", usb));
    here.varve.disks().create("usb", "a", DiskSpec.of(8L * MIB));
    assertThatThrownBy(() -> here.varve.disks().show(DiskAddress.parse("a")))
        .isInstanceOfSatisfying(
            VarveException.class, e -> assertThat(e.cure()).contains("p/a", "usb/a"));

    send("p/a", "usb", Long.MAX_VALUE);

    assertThat(here.varve.disks().show(DiskAddress.parse("a")).address()).isEqualTo("p/a");
  }

  @Test
  void aNameThatIsTakenThereGetsANumber() throws Exception {
    snapshot("one");
    send();
    there.varve.snapshots().create(at("a"), "two", SnapshotKindChoice.AUTO);
    here.write("a", 0, 1, 512);
    snapshot("two");
    send();
    assertThat(names(there)).containsExactlyInAnyOrder("one", "two", "two-2");
    assertThat(send().sent()).isEmpty();
  }

  @Test
  void strangeWordsAreRefusedAndChangeNothing() {
    for (String words :
        List.of(
            "GET / HTTP/1.1\n",
            "put a\n",
            "put a - ../../etc/passwd - % one 1 false % 1\nchanges 512 0 0 00 true\n",
            "rename ../a - b\n",
            "x".repeat(100_000),
            "settings a -\n\u007f\u0000\u0000\u0000")) {
      ByteArrayOutputStream out = new ByteArrayOutputStream();
      byte[] in = words.getBytes(StandardCharsets.UTF_8);
      String refusal = "";
      try {
        there.varve.copies().receive(TestBed.POOL, null, new ByteArrayInputStream(in), out);
      } catch (VarveException e) {
        refusal = e.reason();
      }
      assertThat(refusal + out).as(words).containsAnyOf("copy protocol", "disconnected", "refused");
    }
    assertThat(there.varve.disks().list(null)).isEmpty();
  }

  @Test
  void aRefusalControlsNoTerminal() {
    byte[] words =
        "varve-copy 1 settings\nrefused BUSY no%1B[2J wait%07\n".getBytes(StandardCharsets.UTF_8);
    Copies.Connection connection =
        here.varve
            .copies()
            .connect(new ByteArrayInputStream(words), OutputStream.nullOutputStream());
    assertThatThrownBy(() -> connection.send(at("p/a"), "a", "there:p", false))
        .isInstanceOfSatisfying(
            RefusedException.class,
            e -> assertThat(e.reason() + e.cure()).isEqualTo("on the receiver: no?[2Jwait?"));
  }

  @Test
  void strangeAnswersAreNoErrorOfThisSide() {
    snapshot("one");
    for (String answer : List.of("copy", "copy one name", "end", "end old x -")) {
      byte[] words =
          ("varve-copy 1 settings\ncurrent 0 %\n" + answer + "\n").getBytes(StandardCharsets.UTF_8);
      Copies.Connection connection =
          here.varve
              .copies()
              .connect(new ByteArrayInputStream(words), OutputStream.nullOutputStream());
      assertThatThrownBy(() -> connection.send(at("p/a"), "a", "there:p", false))
          .as(answer)
          .isInstanceOf(DamagedException.class)
          .hasMessageContaining("copy protocol");
    }
  }

  @Test
  void aReceiverOfOneDiskTakesNoOther() {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    byte[] in =
        "locate a %s%%2F%1$s 0 -\nhave b -\nhave a -\nbye\n"
            .formatted(new UUID(1, 1))
            .getBytes(StandardCharsets.UTF_8);
    there.varve.copies().receive(TestBed.POOL, "a", new ByteArrayInputStream(in), out);
    assertThat(out.toString(StandardCharsets.UTF_8).lines())
        .satisfiesExactly(
            line ->
                assertThat(line)
                    .isEqualTo("varve-copy 1 clones trees generations checksums settings"),
            line -> assertThat(line).startsWith("current"),
            line -> assertThat(line).startsWith("refused NOT_ALLOWED_HERE"),
            line -> assertThat(line).isEqualTo("end new"));
  }

  /// Sends the new snapshot as one of a schedule, with a time of the sender's choice.
  private void push(Instant taken) {
    String dated = "$1 %d true %% %1$d\n".formatted(taken.toEpochMilli());
    new ReplicaLink(here, there)
        .filtered(text -> text.replaceFirst("^(put .*) \\d+ false % \\d+\n", dated))
        .sendAll("disk:a", Copies.Snapshotting.NEVER);
  }

  @Test
  void aSenderCannotDateASnapshotIntoTheFuture() throws Exception {
    snapshot("one");
    push(Instant.parse("2099-01-01T00:00:00Z"));
    there.changeRows(tx ->
        assertThat(RemarkRow.ROWS.in(tx, tx.pools().getFirst().id()).list())
            .singleElement()
            .extracting(row -> row.mark().taken())
            .asString()
            .startsWith("2027-01-15T"));
  }

  private void upkeepThere(String keep) {
    upkeep(there, "pool:p", keep);
  }

  private static void upkeep(TestBed bed, String subject, String keep) {
    Keep what = Keep.parse(keep);
    ScheduleSubject pool = bed.varve.schedules().subject(subject);
    bed.varve.schedules().set(new Schedule(pool, what, Cadence.of(what), 100, false));
    bed.varve.schedules().run(null, false, _ -> {}, Schedules.Hooks.NONE);
  }

  @Test
  void aScheduleLeavesWhatACopyGoesOnFromOnExternalStorageToo(@TempDir Path san) throws Exception {
    here.varve.pools().create(PoolSpec.external("san", san));
    here.varve.disks().create("san", "x", DiskSpec.of(MIB));
    for (int i = 1; i < 4; i++) {
      here.write("san/x", 0, i, 512);
      upkeep(here, "pool:san", "1");
      if (i == 1) {
        assertThat(send("san/x", Long.MAX_VALUE).sent()).hasSize(1);
      }
      here.passes(Duration.ofDays(2));
    }
    CopyOutcome next = send("san/x", Long.MAX_VALUE);
    assertThat(next.base()).isNotNull();
    assertThat(there.readAll("a")).isEqualTo(here.readAll("san/x"));
  }

  @Test
  void aSenderCannotPushOutTheDaysBefore() throws Exception {
    Instant day = TestBed.START.truncatedTo(ChronoUnit.DAYS).minus(5, ChronoUnit.DAYS);
    for (int i = 0; i < 6; i++) {
      here.write("a", 0, i + 1, 512);
      snapshot("s" + i);
      // Three days, and then the same ones again, an hour later.
      Instant taken = day.plus(i % 3, ChronoUnit.DAYS).plus(10 + i / 3, ChronoUnit.HOURS);
      push(taken);
    }
    Instant newest = day.plus(2, ChronoUnit.DAYS).plus(10, ChronoUnit.HOURS);
    there.changeRows(tx ->
        assertThat(RemarkRow.ROWS.in(tx, tx.pools().getFirst().id()).list())
            .extracting(row -> row.mark().taken())
            .hasSize(6)
            .filteredOn(taken -> taken.isBefore(newest))
            .hasSize(2));
    upkeepThere("3d");
    assertThat(names(there)).contains("s0", "s1");
  }
}
