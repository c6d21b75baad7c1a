// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.host;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.Effort;
import io.varve.testkit.ToolRun;
import io.varve.tests.host.Observation.Difference;
import io.varve.tests.host.Observation.Key;
import io.varve.tests.host.ReferenceHost.Backup;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.assertj.core.api.AutoCloseableSoftAssertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/// The [ReferenceHost] loses a part, and the commands of the guide bring it back.
///
/// Drive `a` has the nights of eight and four days ago, and `b`, which is connected, also last
/// night's. The guests have written since.
///
/// A run loses the whole host; the release tier has all losses, and `-Dvarve.loss=NAME` selects
/// one. `-Dvarve.variation` selects direct backups or mirrors, unless `-Dvarve.direct` does.
/// `-Dvarve.nights=30` adds earlier nights.
@Tag("libvirt")
@Tag("essential")
class ReferenceHostIT {
  private static final String DELETED = "gone";

  enum Loss {
    WHOLE_HOST,
    SYSTEM_DRIVE,
    IMAGES_DRIVE,
    GUESTS_DATA,
    ONE_VM
  }

  /// @param drive the connected backup drive
  /// @param options of the restore
  private record Recovery(String drive, String options, Observation expected) {
    String command() {
      return "varve vm restore repo::%s --all --pool main --start --yes %s"
          .formatted(drive, options);
    }
  }

  @TempDir Path folder;
  private ReferenceHost host;
  private final boolean direct =
      Boolean.parseBoolean(
          System.getProperty("varve.direct", String.valueOf(Effort.variation() % 3 != 0)));

  /// A run takes minutes, so it reports all differences.
  private final AutoCloseableSoftAssertions softly = new AutoCloseableSoftAssertions();

  static Stream<Loss> losses() {
    String named = System.getProperty("varve.loss");
    if (named != null) {
      return Stream.of(Loss.valueOf(named));
    }
    return Effort.isExhaustive() ? Stream.of(Loss.values()) : Stream.of(Loss.WHOLE_HOST);
  }

  @ParameterizedTest
  @MethodSource("losses")
  void theRestoredHostIsTheOneThatWasLost(Loss loss) throws IOException {
    try (ReferenceHost started = new ReferenceHost(folder);
        softly) {
      host = started;
      host.setUp(direct, Integer.getInteger("varve.nights", 0));
      Recovery recovery = suffer(loss);
      List<Backup> history = host.backups();

      restoreWithKills(recovery);
      restore(recovery, "");
      Report trusted = restore(recovery, "--trust-definition");
      if (!trusted.differences().isEmpty()) {
        host.sh("set_display_password");
      }
      Observation restored = host.observe();
      softly.assertThat(differences(restored, recovery)).as(trusted.output()).isEmpty();
      for (String vm : restored.running()) {
        assertThat(host.sh("says " + vm).strip()).isEqualTo("I am " + vm);
      }
      softly.assertThat(restored.get(DELETED, "power")).doesNotContain("running");
      softly
          .assertThat(restored.get(DELETED, "autostart"))
          .noneMatch(line -> line.endsWith("enable"));

      backUpToANewDrive(recovery);
      host.sh("connect %s /srv/backup; on_day +1 varve upkeep".formatted(recovery.drive()));
      softly.assertThat(host.backups()).containsAll(history);
    }
  }

  private Recovery suffer(Loss loss) throws IOException {
    host.sh("work 1; on_day -4 varve upkeep");
    Observation onDriveA = host.observe();
    host.sh("connect b /srv/backup; work 2; on_day -1 varve upkeep");
    assertThat(host.sh("varve runs last -H | cut -f1,2,8").lines())
        .contains(
            "app\tbacked up\trepo::b", "files\tbacked up\trepo::b", "mail\tbacked up\trepo::b")
        .noneMatch(line -> line.contains("failed"));
    Observation lastNight = host.observe();
    host.sh("work 3");
    Observation now = host.observe();
    assertThat(now.running()).containsExactly("app", "clone1", "db", "files", "mail");
    assertThat(now.differencesFrom(lastNight)).hasSizeGreaterThan(10);

    return switch (loss) {
      case WHOLE_HOST -> {
        host.reinstall();
        host.eraseBlockDevice();
        host.sh(
            """
            drive images 256M; connect images /srv/images
            connect a /srv/backup; add_repository a
            varve pool create main /srv/images/varve
            """);
        yield new Recovery("a", "--take-over --to-original", onDriveA);
      }
      case SYSTEM_DRIVE -> {
        host.reinstall();
        host.sh(
            """
            connect images /srv/images; connect mirrors /srv/mirrors
            connect b /srv/backup; add_repository b
            varve pool rescan /srv/images/varve
            """);
        if (!direct) {
          host.sh("varve pool rescan /srv/mirrors/varve");
        }
        yield new Recovery("b", "--take-over", now);
      }
      case IMAGES_DRIVE -> {
        host.sh("power_off; umount /srv/images; drive images 256M; connect images /srv/images");
        Key blockDevice = new Key("files", "data of vdb");
        yield new Recovery("b", "", lastNight.with(now, blockDevice::equals));
      }
      case GUESTS_DATA -> {
        host.sh("power_off");
        // Only the drive that was connected has a direct backup of that night.
        String drive = direct ? "a" : "b";
        host.sh("connect %s /srv/backup".formatted(drive));
        yield new Recovery(
            drive, "--before 3d --replace" + (direct ? " --except " + DELETED : ""), onDriveA);
      }
      case ONE_VM -> {
        host.sh("virsh 'destroy mail; undefine mail'; rm $images/mail.qcow2");
        yield new Recovery("b", "", now.with(lastNight, key -> key.subject().equals("mail")));
      }
    };
  }

  /// Each run prints more lines than the one before it, until one ends by itself.
  private void restoreWithKills(Recovery recovery) throws IOException {
    int lines = 1 + Math.floorMod(Effort.variation(), 4);
    boolean killed;
    do {
      killed = host.run("killed_after %d %s".formatted(lines++, recovery.command())).exit() == 0;
      Observation seen = host.observe();
      softly
          .assertThat(differences(seen, recovery))
          .noneMatch(each -> each.key().isData() && seen.running().contains(each.key().subject()));
    } while (killed && Effort.isExhaustive() && !hasReturnedToAnEarlierTime(recovery));
  }

  /// The same command would then be a new request, which fails for the VMs that are running. A run
  /// may also be killed after it has completed.
  private boolean hasReturnedToAnEarlierTime(Recovery recovery) throws IOException {
    return recovery.options().contains("--before")
        && differences(host.observe(), recovery).isEmpty()
        && problems(host.run("varve status --json")).stream()
            .noneMatch(each -> each.get("code").asString().equals("restore-incomplete"));
  }

  private record Report(List<Difference> differences, String output) {}

  /// Whatever remains different must fail the status, which names it.
  private Report restore(Recovery recovery, String options) throws IOException {
    if (hasReturnedToAnEarlierTime(recovery)) {
      return new Report(List.of(), "");
    }
    ToolRun restore = host.run(recovery.command() + " " + options);
    List<Difference> differences = differences(host.observe(), recovery);
    ToolRun status = host.run("varve status --json");
    String report = restore + "\n" + problems(status);
    for (Difference each : differences) {
      softly.assertThat(status.exit()).as("%s%n%s", each, report).isNotZero();
      softly
          .assertThat(problems(status))
          .as("%s%n%s", each, report)
          .anyMatch(problem -> names(problem, each));
      if (each.key().isData()) {
        softly.assertThat(restore.exit()).as("%s%n%s", each, report).isNotZero();
      }
    }
    return new Report(differences, report);
  }

  private static List<JsonNode> problems(ToolRun status) {
    return JsonMapper.shared()
        .readTree(status.out())
        .get("attention")
        .valueStream()
        .filter(each -> each.get("urgent").asBoolean())
        .toList();
  }

  private static boolean names(JsonNode problem, Difference difference) {
    return Set.of("definition-withheld", "restore-incomplete")
            .contains(problem.get("code").asString())
        && problem.toString().matches(".*\\b%s\\b.*".formatted(difference.key().subject()));
  }

  private static List<Difference> differences(Observation seen, Recovery recovery) {
    return seen.differencesFrom(recovery.expected()).stream()
        .filter(each -> !each.key().subject().equals(DELETED) && !statesADefault(each))
        .toList();
  }

  /// An untrusted definition states two things that libvirt had chosen for the lost VM: the
  /// firmware that fits its UEFI variables, and the loopback address of its display.
  private static boolean statesADefault(Difference difference) {
    if (difference.missing().equals(List.of("<os firmware='efi'>"))) {
      return difference.added().stream().anyMatch(line -> line.contains("OVMF_CODE"))
          && difference.added().stream()
              .allMatch(line -> line.matches("<(os|loader|nvram|smm)\\b.*"));
    }
    return difference.added().stream()
        .map(line -> line.replaceAll(" (listen|address)='127\\.0\\.0\\.1'", ""))
        .toList()
        .equals(difference.missing());
  }

  private void backUpToANewDrive(Recovery recovery) throws IOException {
    host.sh(
        """
        drive c 256M; connect c /srv/backup; add_repository c
        varve vm protect --all --to repo::%s --to repo::c
        """
            .formatted(recovery.drive()));
    if (recovery.options().contains("--take-over")) {
      // The new system has never seen the other drive.
      host.sh("varve vm restore repo::%s --all --accept".formatted(recovery.drive()));
      // Pools that have survived still record it as a destination.
      List<String> fixes =
          Pattern.compile("varve replica forget vm:\\w+ repo::\\w+")
              .matcher(host.run("varve status --json").out())
              .results()
              .map(MatchResult::group)
              .distinct()
              .toList();
      host.sh(String.join("\n", fixes));
    }
    host.sh("work 4; on_day +1 varve upkeep; on_day +1 varve status");
    softly
        .assertThat(host.backups())
        .extracting(Backup::vm)
        .containsAll(recovery.expected().domains());
  }
}
