// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

class VmRevertJobsTest {
  @TempDir Path folder;

  @Test
  void aRevertInTheBackgroundNamesItsMerge() throws IOException {
    Cli varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("pool").toString());
    varve.ok("disk", "create", "root", "1M");
    TestVm vm = new TestVm("merging", Path.of(varve.ok("disk", "path", "root").out().strip()));
    varve.ok("vm", "add", "web", vm.address());
    varve.ok("vm", "snapshot", "web@first");
    varve.ok("vm", "snapshot", "web@second");
    vm.end();
    // The disk and `second` stand on a retired layer. Its merge is due once the disk has left it.
    varve.ok("vm", "revert", "web@first", "--yes");
    varve.ok("vm", "delete", "web@first", "--yes");

    JsonNode named =
        varve
            .ok("vm", "revert", "web@second", "--discard", "--yes", "--background", "--json")
            .json();

    JsonNode queued = varve.ok("job", "list", "--json").json().required("jobs").required(0);
    assertThat(named.required("jobs")).containsExactly(queued.required("id"));
  }
}
