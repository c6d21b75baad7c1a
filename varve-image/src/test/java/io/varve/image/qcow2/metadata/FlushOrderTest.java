// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.metadata;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.CorruptImageException;
import io.varve.image.qcow2.OverlapRules;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// The writes and barriers of an epoch. The event `data` is the flush of the external data file.
class FlushOrderTest {
  private static final int CLUSTER = 4096;

  /// What every second cluster of the file holds. Writes of adjacent ones would be coalesced.
  private static final List<String> LAYOUT = List.of("counts", "new L2", "L2", "L1", "count table");

  private final class Recorder extends ForwardingStorage {
    Recorder() {
      super(new MemoryStorage("image"));
    }

    @Override
    public void write(long position, ByteBuffer src) throws IOException {
      happen(LAYOUT.get((int) (position / CLUSTER / 2)));
    }

    @Override
    public void flush() throws IOException {
      happen("flush");
    }

    @Override
    public boolean keepsUnflushed() {
      return keepsUnflushed;
    }
  }

  private final List<String> events = new CopyOnWriteArrayList<>();
  private final Recorder storage = new Recorder();
  private final MetadataCache cache = new MetadataCache(storage, CLUSTER, 1 << 20);
  private final EntryTable l1 = new EntryTable(offset("L1"), new long[8]);
  private final EntryTable countTable = new EntryTable(offset("count table"), new long[8]);
  private final FlushOrder order = new FlushOrder(storage, cache);
  private String failsOnce = "";
  private boolean keepsUnflushed;

  @BeforeEach
  void attach() throws IOException {
    storage.truncate(2L * LAYOUT.size() * CLUSTER);
    order.attachL1(l1);
    order.attachRefcountTable(countTable);
    order.attachData(() -> happen("data"));
  }

  private static long offset(String structure) {
    return 2L * LAYOUT.indexOf(structure) * CLUSTER;
  }

  private void happen(String event) throws IOException {
    if (event.equals(failsOnce)) {
      failsOnce = "";
      throw new IOException(event + " failed");
    }
    events.add(event);
  }

  private void change(String... structures) throws IOException {
    for (String structure : structures) {
      long offset = offset(structure);
      switch (structure) {
        case "counts" -> cache.markDirty(cache.getCounts(offset), WriteStage.BEFORE_REFERENCES);
        case "L1" -> l1.set(0, l1.get(0) + 1);
        case "count table" -> countTable.set(0, countTable.get(0) + 1);
        default -> cache.setWord(offset, 1, order.stageOf(offset));
      }
    }
  }

  /// Returns the events of one guest flush.
  private List<String> flush() throws IOException {
    events.clear();
    order.flush();
    return List.copyOf(events);
  }

  private void failToFlushAt(String event) {
    failsOnce = event;
    assertThatIOException().isThrownBy(order::flush);
  }

  private void recordOutcomes() {
    order.attachAhead(() -> events.add("counts durable"));
    order.attachRelease(() ->
        new FlushOrder.Outcome() {
          @Override
          public void durable() {
            events.add("durable");
          }

          @Override
          public void ended(boolean durable) {
            events.add(durable ? "release" : "keep");
          }
        });
  }

  @Test
  void eachStageIsDurableBeforeTheNextBegins() throws IOException {
    recordOutcomes();
    order.addUnreferencedTable(offset("new L2"));
    change("L1", "L2", "count table", "new L2", "counts");

    assertThat(String.join(", ", flush()))
        .isEqualTo(
            "counts, new L2, data, flush, count table, flush, L2, L1, flush, durable, release,"
                + " counts durable");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"copied data", "lazy refcounts", "new table", "counts", "count table", "L1"})
  void aReferenceWaitsForABarrierOnlyInAnEpochWith(String reason) throws IOException {
    switch (reason) {
      case "copied data" -> order.keepOrder();
      case "lazy refcounts" -> order.attachLazyCounts(() -> true);
      case "new table" -> order.addUnreferencedTable(offset("new L2"));
      default -> change(reason);
    }
    change("L2");
    assertThat(flush()).containsSubsequence("data", "flush", "L2", "flush");

    order.attachLazyCounts(() -> false);
    change("L2");
    assertThat(flush()).containsExactly("L2", "data", "flush");
  }

  @Test
  void aNewTableIsLiveAfterAFailedEpochToo() throws IOException {
    order.addUnreferencedTable(offset("new L2"));
    change("new L2", "L1");
    failToFlushAt("L1");

    change("counts", "new L2");
    assertThat(flush()).containsExactly("counts", "data", "flush", "new L2", "L1", "flush");
  }

  @Test
  void aFailedWriteReleasesNothingAndIsRepeatedWithBothBarriers() throws IOException {
    recordOutcomes();
    change("L2");
    failToFlushAt("L2");

    assertThat(events).containsExactly("keep");
    assertThat(order.brokenOff()).isFalse();
    assertThat(flush()).startsWith("data", "flush", "L2", "flush", "durable");
  }

  @ParameterizedTest
  @ValueSource(strings = {"data", "flush"})
  void aFailedFlushFailsTheRedoLogAndEveryLaterBarrier(String flush) {
    failToFlushAt(flush);
    events.clear();

    assertThat(order.redo().hasFlushFailed()).isTrue();
    assertThat(order.brokenOff()).isTrue();
    assertThatIOException().isThrownBy(order::seal);
    assertThatIOException().isThrownBy(order::barrier);
    assertThatIOException().isThrownBy(order::dataBarrier);
    assertThat(events).isEmpty();
  }

  @Test
  void aStorageThatKeepsUnflushedDataIsFlushedAgainBeforeAReference() throws IOException {
    keepsUnflushed = true;
    failsOnce = "flush";
    assertThatIOException().isThrownBy(order::barrier);

    change("L2");
    assertThat(flush()).containsExactly("data", "flush", "L2", "flush");
  }

  @Test
  void theFirstCauseOfABreakIsReported() {
    IOException first = new CorruptImageException("first");
    order.breakOff(first);
    order.breakOff(new IOException("second"));

    assertThatThrownBy(order::flush).isInstanceOf(CorruptImageException.class).hasCause(first);
  }

  @ParameterizedTest
  @CsvSource({"false, false", "true, false", "true, true"})
  void lazyRefcountsAreWrittenOnlyBySettlingOrFinishing(boolean finish, boolean guarded)
      throws IOException {
    if (guarded) {
      order.attachGuards(new ImageDamage("image", events::add), null);
    }
    order.attachLazyCounts(() -> true);
    change("counts", "count table", "L2");
    assertThat(flush()).containsExactly("data", "flush", "L2", "flush");

    change("L1");
    events.clear();
    if (finish) {
      order.finish();
    } else {
      order.settle();
    }
    assertThat(events)
        .containsSubsequence("L1", "flush", "counts", "flush", "count table", "flush");
  }

  @Test
  void committingTablesLeavesTheReferencesForLater() throws IOException {
    order.addUnreferencedTable(offset("new L2"));
    change("counts", "new L2", "L2");
    order.commitTables();
    assertThat(events).containsExactly("counts", "new L2", "data", "flush");

    order.commitFlags();
    assertThat(events).endsWith("L2", "flush");
  }

  @Test
  void aFinishThatCannotWriteTheReferencesStillWritesTheRefcounts() throws IOException {
    order.attachLazyCounts(() -> true);
    change("counts", "L2");
    failsOnce = "L2";

    assertThatIOException().isThrownBy(order::finish);
    assertThat(events).endsWith("counts", "data", "flush");
    assertThatThrownBy(order::requireIntact).isInstanceOf(ClosedChannelException.class);
  }

  @Test
  void nothingIsWrittenToAnImageThatWasFoundCorrupt() throws IOException {
    ImageDamage damage = new ImageDamage("image", events::add);
    order.attachGuards(damage, null);
    change("counts", "L2");
    damage.abandon();

    assertThatThrownBy(order::flush).isInstanceOf(CorruptImageException.class);
    assertThat(events).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(strings = {"counts", "L2", "L1"})
  void aStructureThatOverlapsTheRefcountTableIsNotWritten(String structure) throws IOException {
    order.attachRefcountTable(new EntryTable(offset(structure), new long[8]));
    ClusterSet disputed = new ClusterSet();
    ImageDamage damage = new ImageDamage("image", events::add);
    Geometry geometry = new Geometry(12, false, 4);
    order.attachGuards(
        damage,
        new OverlapCheck(
            storage, geometry, disputed, disputed, OverlapRules.CACHED, damage, null, order));
    assertThat(order.needsLock()).isFalse();
    disputed.add(offset(structure) / CLUSTER);
    assertThat(order.needsLock()).isTrue();
    change(structure);

    assertThatThrownBy(order::flush).isInstanceOf(CorruptImageException.class);
    assertThat(events).doesNotContain(structure);
  }

  @Test
  void aChangeThatTheRedoLogLacksIsCommittedOrMakesTheLayerUnrecoverable() throws IOException {
    order.redo().enable(null);
    change("L2");
    order.closeGap();
    assertThat(events).isEmpty();

    order.redo().skip();
    failsOnce = "L2";
    assertThatIOException().isThrownBy(order::closeGap);
    assertThat(order.redo().isRecoverable()).isFalse();

    order.closeGap();
    assertThat(events).endsWith("L2", "flush");
    assertThat(order.redo().isRecoverable()).isTrue();
  }

  @ParameterizedTest
  @ValueSource(strings = {"counts", "L2", "L1", "count table"})
  void aChangeIsPendingUntilItsEpochHasEnded(String structure) throws IOException {
    change(structure);
    assertThat(order.hasChanges()).isTrue();
    Epoch epoch = order.seal();
    epoch.write();
    assertThat(order.hasChanges()).isTrue();
    order.end(epoch);
    assertThat(order.hasChanges()).isFalse();
  }

  @Test
  void theNextEpochWaitsForTheOneInFlightAndRepeatsWhatThatCouldNotWrite() throws Exception {
    change("L2");
    Epoch first = order.seal();
    FutureTask<List<String>> second = new FutureTask<>(this::flush);
    Thread thread = Thread.ofPlatform().daemon().start(second);
    while (thread.isAlive() && thread.getState() != Thread.State.WAITING) {
      Thread.onSpinWait();
    }
    assertThat(events).isEmpty();

    failsOnce = "L2";
    assertThatIOException().isThrownBy(first::write);
    assertThat(second.get()).containsExactly("data", "flush", "L2", "flush");
  }
}
