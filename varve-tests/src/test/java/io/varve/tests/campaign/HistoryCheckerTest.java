// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static io.varve.tests.campaign.History.NEVER;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.campaign.History.Change;
import io.varve.tests.campaign.History.Event;
import io.varve.tests.campaign.History.Listing;
import io.varve.tests.campaign.History.Read;
import io.varve.tests.campaign.History.Write;
import io.varve.tests.campaign.HistoryChecker.Kind;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class HistoryCheckerTest {
  /// A write to block 0 whose number is its start time.
  private static Write flushed(int writer, long start, long end) {
    return new Write("a", writer, 0, start, true, start, end);
  }

  private static Write cached(int writer, long start, long end) {
    return new Write("a", writer, 0, start, false, start, end);
  }

  private static Read read(long found, long start, long end) {
    return new Read("a", "a@s", List.of(found), start, end);
  }

  private static List<Kind> check(Event... events) {
    History history = new History();
    Arrays.stream(events).forEach(history::add);
    return HistoryChecker.check(history).stream().map(HistoryChecker.Violation::kind).toList();
  }

  @Test
  void aFlushedWriteMustBeRead() {
    assertThat(check(flushed(1, 1, 2), flushed(1, 3, 4), read(3, 5, 6))).isEmpty();
    assertThat(check(flushed(1, 1, 2), flushed(1, 3, 4), read(1, 5, 6)))
        .containsExactly(Kind.LOST_WRITE);
    assertThat(check(flushed(1, 1, 2), cached(1, 3, 4), read(History.ZEROS, 5, 6)))
        .containsExactly(Kind.LOST_WRITE);
  }

  @Test
  void unflushedFailedAndConcurrentWritesMayBeAbsentOrPresent() {
    for (Write open : List.of(cached(1, 3, 4), flushed(1, 3, NEVER), flushed(1, 3, 6))) {
      assertThat(check(flushed(1, 1, 2), open, read(1, 5, 7))).isEmpty();
      assertThat(check(flushed(1, 1, 2), open, read(3, 5, 7))).isEmpty();
    }
  }

  @Test
  void aSnapshotMustNotContainLaterWritesOrGarbage() {
    assertThat(check(read(3, 1, 2), flushed(1, 3, 4))).containsExactly(Kind.WRONG_DATA);
    assertThat(check(read(History.GARBAGE, 1, 2))).containsExactly(Kind.WRONG_DATA);
  }

  @Test
  void anOldWriterMustNotFlushAfterItsSuccessor() {
    assertThat(check(flushed(2, 1, 2), flushed(1, 3, 4))).containsExactly(Kind.TWO_WRITERS);
    assertThat(check(flushed(1, 1, 4), flushed(2, 2, 3))).isEmpty();
    assertThat(check(flushed(2, 1, 2), flushed(1, 3, NEVER), cached(1, 4, 5))).isEmpty();
  }

  @Test
  void anOldWritersFailedWriteMustNotReachTheDisk() {
    assertThat(check(flushed(2, 1, 2), flushed(1, 3, NEVER), read(3, 4, 5)))
        .containsExactly(Kind.TWO_WRITERS);
    assertThat(check(cached(1, 1, 2), flushed(2, 3, 4), read(1, 5, 6)))
        .containsExactly(Kind.LOST_WRITE);
  }

  @Test
  void acknowledgedOperationsMustLast() {
    Change create = new Change(true, "s", 1, 2);
    Listing present = new Listing(Set.of("s"), 5, 6);
    Listing absent = new Listing(Set.of(), 5, 6);
    assertThat(check(create, present)).isEmpty();
    assertThat(check(create, absent)).containsExactly(Kind.LOST_OPERATION);
    assertThat(check(create, absent, new Change(false, "s", 7, 8)))
        .containsExactly(Kind.LOST_OPERATION);
    assertThat(check(create, new Change(false, "s", 3, 4), present))
        .containsExactly(Kind.LOST_OPERATION);
    assertThat(check(present)).containsExactly(Kind.WRONG_DATA);
  }

  @Test
  void aFailedOperationMayHaveHappened() {
    for (Set<String> names : List.of(Set.of("s"), Set.<String>of())) {
      Listing listing = new Listing(names, 5, 6);
      assertThat(check(new Change(true, "s", 1, NEVER), listing)).isEmpty();
      assertThat(check(new Change(true, "s", 1, 2), new Change(false, "s", 3, NEVER), listing))
          .isEmpty();
    }
  }
}
