// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.StreamSupport;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Names, sizes, times and patterns, typed into the program in the spellings that people use.
class SpellingsIT {
  private static final Instant NOW = Instant.parse("2026-12-21T20:00:00Z");

  @TempDir Path folder;
  private Cli cli;

  @BeforeEach
  void open() {
    cli = at(NOW);
    cli.ok("pool", "create", "main", folder.resolve("main").toString());
  }

  private Cli at(Instant time) {
    return new Cli(folder.resolve("home"), Map.of("TZ", "UTC"), InstantSource.fixed(time));
  }

  private List<String> words(String field, String name, String... arguments) {
    String[] all = Arrays.copyOf(arguments, arguments.length + 1);
    all[arguments.length] = "--json";
    return StreamSupport.stream(cli.ok(all).json().get(field).spliterator(), false)
        .map(each -> each.get(name).asString())
        .toList();
  }

  @Test
  void sizes() {
    Map<String, Long> sizes =
        Map.of(
            "40GB",
            40L << 30,
            "40g",
            40L << 30,
            "40 GiB",
            40L << 30,
            "1.5T",
            3L << 39,
            "1,5 TB",
            3L << 39,
            "512MB",
            512L << 20);
    sizes.forEach((text, bytes) -> {
      String name = "d" + Integer.toHexString(text.hashCode());
      assertThat(cli.ok("disk", "create", name, text, "--json").json().get("size").asLong())
          .as(text)
          .isEqualTo(bytes);
    });
    cli.ok("disk", "create", "grows", "1G");
    cli.ok("disk", "resize", "grows", "+512MB");
    assertThat(cli.ok("disk", "show", "grows", "--json").json().get("size").asLong())
        .isEqualTo(3L << 29);
  }

  @Test
  void namesOfSnapshots() {
    cli.ok("disk", "create", "web", "1G");
    cli.ok("snapshot", "create", "main/web@a");
    cli.ok("snapshot", "create", "web@b");
    cli.ok("snapshot", "create", "web", "c");
    cli.ok("snapshot", "revert", "main/web", "a", "--yes");
    cli.ok("snapshot", "delete", "web", "b", "--yes");
    cli.ok("snapshot", "delete", "main/web@c", "--yes");
    assertThat(words("snapshots", "name", "snapshot", "find")).containsExactly("a");
    assertThat(cli.run("snapshot", "create", "web").err()).contains("Write web@NAME.");
  }

  @Test
  void times() {
    at(NOW.minus(Duration.ofDays(6))).ok("disk", "create", "web", "1G");
    at(NOW.minus(Duration.ofDays(5))).ok("snapshot", "create", "web@old");
    at(NOW.minus(Duration.ofMinutes(5))).ok("snapshot", "create", "web@new");
    for (String text :
        List.of(
            "3 days ago",
            "3 days",
            "3d",
            "72h",
            "2h",
            "yesterday",
            "2026-12-20",
            "20.12.2026",
            "a day ago")) {
      assertThat(words("snapshots", "name", "snapshot", "find", "--older-than", text))
          .as(text)
          .containsExactly("old");
    }
    cli.ok("snapshot", "create", "web@later", "--expires", "tomorrow");
    cli.ok("snapshot", "set", "web@later", "--expires", "in 3 days");
    cli.ok("snapshot", "delete", "main", "--older-than", "3 days ago", "--yes");
    assertThat(words("snapshots", "name", "snapshot", "find")).containsOnly("new", "later");
  }

  @Test
  void whatAScheduleKeeps() {
    for (String text :
        List.of(
            "24h,7d,4w",
            "24h, 7d, 4w",
            "24h 7d 4w",
            "keep 24h,7d,4w",
            "24 hourly, 7 daily, 4 weekly")) {
      assertThat(
              cli.ok("schedule", "set", "main", "--keep", text, "--json")
                  .json()
                  .get("keep")
                  .asString())
          .as(text)
          .isEqualTo("24h,7d,4w");
    }
  }

  /// `ma*` means no disk because its pool is called so.
  @Test
  void patterns() {
    cli.ok("disk", "create", "db", "1G");
    cli.ok("snapshot", "create", "db@clean");
    cli.ok("clone", "fast", "db@clean", "web", "--count", "4");
    assertThat(words("disks", "name", "disk", "list", "web-*")).hasSize(4);
    assertThat(cli.run("disk", "delete", "ma*", "--yes").err()).contains("no disk matches");
    assertThat(words("previews", "disk", "disk", "delete", "web-*", "--dry-run")).hasSize(4);
    cli.ok("disk", "delete", "main/web-00[12]", "web-002", "--yes");
    assertThat(words("disks", "name", "disk", "list")).containsExactly("db", "web-003", "web-004");
    assertThat(words("deletions", "deleted", "disk", "delete", "web-003", "web-004", "--yes"))
        .containsExactly("main/web-003", "main/web-004");
  }
}
