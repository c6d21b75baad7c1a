// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.system;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.Role;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.SetSchedule;
import io.varve.api.system.Overview;
import io.varve.api.system.OverviewRow;
import io.varve.api.system.ShowOverview;
import io.varve.api.system.SystemOperations;
import io.varve.ops.OperationContext;
import io.varve.ops.OpsBed;
import io.varve.ops.auth.Caller;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class OverviewCacheTest {
  private static final ShowOverview RECENT = new ShowOverview(null, false, null, null, 60);

  @TempDir Path folder;
  private Instant now = Instant.parse("2026-03-02T10:05:00Z");
  private OpsBed bed;

  @BeforeEach
  void open() throws IOException {
    bed = new OpsBed(folder, () -> now);
    bed.pool("main", "shop");
    bed.pool("other", "web");
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private Overview recent(Caller caller) {
    return bed.call(caller, SystemOperations.OVERVIEW, RECENT);
  }

  private OperationContext context() {
    return bed.dispatcher().context(OpsBed.ADMIN, Observer.NONE);
  }

  private static void setSchedule(OpsBed process) {
    process.call(
        ScheduleOperations.SET,
        new SetSchedule("main/shop", "3d", null, null, null, null, null, null));
  }

  @Test
  void clientsShareAnOverviewUntilItIsTooOld() {
    Overview first = recent(OpsBed.ADMIN);
    now = now.plusSeconds(59);
    assertThat(recent(Caller.trusted("bob", Channel.SOCKET))).isSameAs(first);
    now = now.plusSeconds(1);
    assertThat(recent(OpsBed.ADMIN).time()).isEqualTo(now);
    now = now.minusSeconds(3600);
    assertThat(recent(OpsBed.ADMIN).time()).isEqualTo(now);
  }

  @Test
  void aRequestWithoutAnAgeOrForOtherRowsGetsItsOwn() {
    Overview first = recent(OpsBed.ADMIN);
    for (ShowOverview request :
        List.of(
            new ShowOverview(null, false, null, null, null),
            new ShowOverview("web", false, null, null, 60),
            new ShowOverview(null, false, null, null, 0))) {
      assertThat(bed.call(SystemOperations.OVERVIEW, request)).isNotSameAs(first);
    }
  }

  @Test
  void callersWithOtherRightsShareNothing() {
    assertThat(recent(OpsBed.ADMIN)).isNotSameAs(recent(OpsBed.token(Role.VIEWER)));
    assertThat(recent(OpsBed.token(Role.VIEWER, "main")).rows())
        .extracting(OverviewRow::name)
        .containsExactly("main/shop");
    assertThat(recent(OpsBed.token(Role.VIEWER, "other")).rows())
        .extracting(OverviewRow::name)
        .containsExactly("other/web");
  }

  @Test
  void aCommandShowsAtOnceButAStepOfUpkeepDoesNot() throws IOException {
    Overview first = recent(OpsBed.ADMIN);
    context().auditScheduled("upkeep", "createSnapshot", "main/shop@a", List.of("main"), null);
    assertThat(recent(OpsBed.ADMIN)).isSameAs(first);
    try (OpsBed command = new OpsBed(folder, () -> now)) {
      setSchedule(command);
    }
    assertThat(recent(OpsBed.ADMIN).rows().getFirst().protection().keep()).isEqualTo("3d");
  }

  @Test
  void anActionDuringTheCollectionOutdatesIt() throws IOException {
    OverviewCache cache =
        new OverviewCache((request, context) -> {
          Overview overview = Overviews.collect(request, context);
          setSchedule(bed);
          return overview;
        });
    cache.handle(RECENT, context());
    assertThat(cache.handle(RECENT, context()).rows().getFirst().protection().keep())
        .isEqualTo("3d");
  }

  @Test
  void aSharedOverviewKeepsItsWarnings() throws IOException {
    OverviewCache cache =
        new OverviewCache((request, context) -> {
          context.warn("incomplete");
          return Overviews.collect(request, context);
        });
    Overview first = cache.handle(RECENT, context());
    OperationContext second = context();
    assertThat(cache.handle(RECENT, second)).isSameAs(first);
    assertThat(second.warnings()).containsExactly("incomplete");
  }
}
