// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/// Instant clones of a VM, clones in another pool, flattening, and series.
class VmCloneStorageTest {
  @TempDir Path folder;
  private Cli varve;
  private final List<TestVm> running = new ArrayList<>();

  @BeforeEach
  void start() throws IOException {
    varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    for (String disk : List.of("shop", "shop-logs")) {
      Path image = Files.writeString(folder.resolve(disk), "x".repeat(1 << 16));
      varve.ok("disk", "import", "main/" + disk, image.toString(), "--format", "raw");
    }
    run("shop");
  }

  private void run(String name) throws IOException {
    running.add(new TestVm("storage-" + name, file(name), file(name + "-logs")));
    varve.ok("vm", "add", name, running.getLast().address());
  }

  @AfterEach
  void end() throws IOException {
    for (TestVm vm : running) {
      vm.end();
    }
  }

  private Path file(String disk) {
    return Path.of(varve.ok("disk", "path", disk).out().strip());
  }

  private JsonNode disk(String name) {
    return varve.ok("disk", "show", name, "--json").json();
  }

  private int sharedDisks(String name) {
    return varve.ok("vm", "flatten", name, "--dry-run", "--json").json().get("disks").size();
  }

  @Test
  void anInstantCloneBecomesIndependentAndLeavesNoSnapshot() throws IOException {
    JsonNode made = varve.ok("vm", "clone", "shop", "test", "--instant", "--json").json();

    assertThat(made.get("jobResults")).hasSize(2);
    assertThat(made.get("clones").toString()).contains(file("test").toString());
    run("test");
    assertThat(sharedDisks("test")).isEqualTo(2);
    assertThat(disk("test").get("snapshots").asInt()).as("the job's target").isOne();

    varve.ok("job", "run");

    assertThat(sharedDisks("test")).isZero();
    for (String name : List.of("shop", "shop-logs", "test", "test-logs")) {
      assertThat(disk(name).get("snapshots").asInt()).as(name).isZero();
    }
  }

  @Test
  void onlyAFullCloneGoesToAnotherPool() {
    varve.ok("pool", "create", "ssd", folder.resolve("ssd").toString());

    varve.refused(2, "vm", "clone", "shop", "test", "--pool", "ssd");
    varve.refused(2, "vm", "clone", "shop", "test", "--pool", "ssd", "--instant");
    assertThat(disk("shop").get("snapshots").asInt()).isZero();

    varve.ok("vm", "clone", "shop", "test", "--pool", "ssd", "--full");
    assertThat(List.of(file("test"), file("test-logs")))
        .allMatch(file -> file.startsWith(folder.resolve("ssd")));
  }

  @Test
  void aSeriesContinuesAndOneOfItsVmsIsFlattened() throws IOException {
    varve.ok("vm", "snapshot", "shop@v1");
    varve.ok("vm", "clone", "shop@v1", "desk", "--count", "2");
    varve.refused(1, "vm", "clone", "shop@v1", "desk", "--count", "2");

    assertThat(
            varve
                .ok("vm", "clone", "shop@v1", "desk", "-n", "2", "--continue", "--json")
                .json()
                .get("clones"))
        .extracting(clone -> clone.get("name").asString())
        .containsExactly("desk-003", "desk-004");

    run("desk-003");
    assertThat(sharedDisks("desk-003")).isEqualTo(2);
    varve.ok("vm", "snapshot", "desk-003@frozen");
    varve.ok("vm", "flatten", "desk-003");
    assertThat(sharedDisks("desk-003")).isZero();
    varve.ok("vm", "flatten", "desk-003");
  }
}
