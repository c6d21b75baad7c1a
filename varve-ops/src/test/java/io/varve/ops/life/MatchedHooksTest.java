// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.copy.CopyOperations;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.HookOperations;
import io.varve.api.hook.SetHook;
import io.varve.api.protection.ProtectVm;
import io.varve.api.scrub.ScrubOperations;
import io.varve.ops.Enums;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A finding of several VMs reaches the hooks of each, and no others.
class MatchedHooksTest {
  @TempDir Path folder;
  private DriveBed bed;
  private Host host;
  private Path log;
  private final List<Guest> guests = new ArrayList<>();
  private int writes;

  @BeforeEach
  void open() throws IOException {
    bed = new DriveBed(folder);
    host = bed.host;
    log = folder.resolve("calls");
    for (String vm : List.of("db", "web", "other")) {
      guests.add(Guest.create(host, "main", vm, vm, List.of(vm + "-root")));
    }
    for (HookEvent event : List.of(HookEvent.FAILURE, HookEvent.RESOLVED)) {
      hook(event, "all", null);
      hook(event, "db", "db");
      hook(event, "web", "vm:web");
      hook(event, "disk", guests.get(1).address("vda").toString());
      hook(event, "other", "other");
    }
  }

  @AfterEach
  void close() throws IOException {
    bed.close();
  }

  private void hook(HookEvent event, String label, String match) {
    String name = Enums.word(event) + "-" + label;
    String command = "echo %s >>%s".formatted(name, log);
    host.call(
        HookOperations.SET,
        new SetHook(
            name, event, match, command, null, null, false, List.of(), null, null, null, null,
            null));
  }

  private List<String> callsOfNextDay() throws IOException {
    writes++;
    for (Guest guest : guests) {
      guest.write("vda", writes, writes);
    }
    bed.pass(Duration.ofHours(23));
    Files.writeString(log, "");
    bed.upkeep();
    return Files.readAllLines(log);
  }

  @ParameterizedTest
  @ValueSource(strings = {"usb", "repo::usb", "nas:main"})
  void anAbsentDestinationReachesTheHooksOfItsSources(String to) throws IOException {
    Path place = bed.mountPoint;
    if (to.equals("nas:main")) {
      place = bed.newHost("nas").folder.resolve("main");
    } else {
      bed.add(to, place, false);
    }
    for (String vm : List.of("db", "web")) {
      bed.protect(ProtectVm.of(vm).keep("2d").to(List.of(to)));
    }

    Files.move(place, folder.resolve("unplugged"));
    assertThat(callsOfNextDay())
        .containsExactlyInAnyOrder("failure-all", "failure-db", "failure-web", "failure-disk");
    assertThat(callsOfNextDay()).as("within a day").isEmpty();

    Files.move(folder.resolve("unplugged"), place);
    assertThat(callsOfNextDay())
        .containsExactlyInAnyOrder("resolved-all", "resolved-db", "resolved-web", "resolved-disk");
  }

  @Test
  @Tag("slow")
  void aFailedSnapshotOfAGroupReachesTheHooksOfEachMember() throws IOException {
    for (String vm : List.of("db", "web")) {
      bed.protect(ProtectVm.of(vm).keep("48h"));
    }
    host.varve.schedules().list().stream()
        .map(each -> each.schedule().withGroup("shop"))
        .forEach(host.varve.schedules()::set);
    host.call(
        HookOperations.SET,
        new SetHook(
            "flush",
            HookEvent.BEFORE_SNAPSHOT,
            "db",
            "exit 1",
            null,
            null,
            true,
            List.of(),
            null,
            null,
            null,
            null,
            null));

    assertThat(callsOfNextDay())
        .containsExactlyInAnyOrder("failure-all", "failure-db", "failure-web", "failure-disk");
  }

  @Test
  @Tag("slow")
  void aFindingOfSeveralVmsEndsForEachWhenItHasRecovered() throws IOException {
    Host nas = bed.newHost("nas");
    for (String vm : List.of("db", "web")) {
      bed.protect(ProtectVm.of(vm).keep("2d").to(List.of("nas:main")));
    }
    Files.move(nas.folder.resolve("main"), folder.resolve("unplugged"));
    callsOfNextDay();

    DriveBed.call(host, CopyOperations.FORGET, Map.of("what", "vm:web", "to", "nas:main"));

    assertThat(callsOfNextDay())
        .filteredOn(call -> call.startsWith("resolved"))
        .containsExactlyInAnyOrder("resolved-web", "resolved-disk");
  }

  @Test
  @Tag("slow")
  void aScrubReachesTheHooksOfTheVmThatReadsADamagedFile() throws IOException {
    bed.protect(ProtectVm.of("web").keep("2d"));
    callsOfNextDay();
    Map<String, String> request = Map.of("pool", "main");
    DriveBed.call(host, ScrubOperations.SCRUB, request);
    Rot.inSnapshots(host, guests.get(1).address("vda")).stream()
        .filter(place -> place.offset() > 0)
        .findFirst()
        .orElseThrow()
        .flip();

    DriveBed.call(host, ScrubOperations.SCRUB, request);

    assertThat(Files.readAllLines(log))
        .containsExactlyInAnyOrder("failure-all", "failure-web", "failure-disk");
  }
}
