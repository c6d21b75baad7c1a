// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.api;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.engine.DiskAddress;
import io.varve.ops.json.RequestCodec;
import io.varve.tests.api.SampleRequests.Target;
import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What a token learns indirectly, through objects that it may see.
@Tag("slow")
class VisibilityTest extends ApiTest {
  private static final Pattern HIDDEN = Pattern.compile(".{0,100}(quartz|zebra).{0,60}");

  private final Set<String> leaks = new TreeSet<>();

  private Path file(String disk) {
    return bed.varve.disks().show(DiskAddress.parse(disk)).file();
  }

  private void inspect(String request, Http.Answer answer) {
    HIDDEN
        .matcher(answer.body() + answer.header("Varve-Warnings"))
        .results()
        .forEach(each -> leaks.add(request + ": " + each.group()));
  }

  /// Sends every request for a disk or VM, those that only read first.
  private void inspectAll(Http caller, String name) throws IOException {
    inspect("metrics", caller.send("GET", "/metrics", null));
    for (Permission permission : List.of(Permission.VIEW, Permission.OPERATE)) {
      for (Operation<?, ?> operation : SampleRequests.OPERATIONS) {
        if (operation.permission() == permission) {
          RequestCodec.Encoded request =
              new SampleRequests(folder).request(operation, new Target("p", name, "00000000"));
          inspect(
              operation.id(),
              caller.send(request.method(), "/api/v1" + request.target(), request.body()));
        }
      }
    }
  }

  @Test
  void replicationDoesNotRevealTheOtherPool() throws IOException {
    bed.pool("quartz", "zebra");
    bed.local.ok("snapshot", "create", "p/a@s");
    bed.local.ok("snapshot", "create", "zebra@s");
    bed.local.ok("replica", "send", "p/a", "quartz", "--follow", "--no-snapshot");
    bed.local.ok("replica", "send", "quartz/zebra", "p/b", "--follow");
    bed.socket().post("/pools/p/disks/a/copies", Map.of("to", "quartz/zebra")).expect(409);
    Http limited = bed.keptAlive(bed.token("limited", "operator", "--pool", "p"));
    inspectAll(limited, "a");
    inspectAll(limited, "b");
    assertThat(leaks).isEmpty();
  }

  @Test
  void aVmInTwoPoolsDoesNotRevealTheOther() throws IOException {
    bed.pool("quartz", "zebra");
    Http limited = bed.keptAlive(bed.token("limited", "operator", "--pool", "p"));
    TestVm vm = new TestVm("visibility", file("p/a"), file("quartz/zebra"));
    try {
      bed.local.ok("vm", "add", "a", vm.address());
      bed.local.ok("vm", "snapshot", "a@s");
      bed.local.ok("schedule", "set", "vm:a", "--keep", "24h");
      inspectAll(limited, "a");
    } finally {
      vm.end();
    }
    inspectAll(limited, "a");
    assertThat(leaks).isEmpty();
  }

  @Test
  void aTokenDoesNotInheritTheRecordsOfItsName() throws IOException {
    bed.pool("quartz", "zebra");
    bed.keptAlive(bed.token("ci", "operator"))
        .post("/pools/quartz/disks/zebra/snapshots", Map.of("name", "s"))
        .expect(201);
    bed.socket().delete("/tokens/ci").expect(200);
    inspect("audit", bed.keptAlive(bed.token("ci", "operator", "--pool", "p")).get("/audit"));
    assertThat(leaks).isEmpty();
  }

  @Test
  void aViewerGetsTheCodeOfAFailureWithoutItsText() throws IOException {
    bed.socket()
        .post("/pools/p/disks/a/snapshots", Map.of("name", "s", "expires", "zebra"))
        .expect(400);
    assertThat(bed.keptAlive(bed.token("eye", "viewer")).get("/audit").body())
        .contains("usage")
        .doesNotContain("zebra");
    assertThat(bed.keptAlive(bed.token("op", "operator")).get("/audit").body()).contains("'zebra'");
  }
}
