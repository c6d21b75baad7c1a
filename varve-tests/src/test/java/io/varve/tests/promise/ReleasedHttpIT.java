// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// HTTP clients of the last release keep working.
///
/// `-Dvarve.listing=write` renews `routes.txt`, and records a response for each request in
/// `http*.txt` that has none. It never changes a recorded response.
@Tag("interop")
@Tag("essential")
class ReleasedHttpIT {
  /// These succeed only with a cluster of libvirt hosts, three members or Object Lock.
  /// `operations.txt` pins their requests and results.
  private static final List<String> NOT_REPLAYED =
      List.of(
          "POST /api/v1/vms/shop/migrate",
          "POST /api/v1/hosts/h2/takeover",
          "PUT /api/v1/vms/shop/settings",
          "POST /api/v1/repositories/offsite/lock");

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  @Test
  void recordedRequestsGetCompatibleResponses() throws IOException {
    try (Host host = new Host(folder, InstantSource.system())) {
      host.serve();
      HttpAnswer openapi =
          HttpAnswer.ofCurl(host.curl(List.of("--include", "http://varve/api/v1/openapi")));
      Released.verify("routes.txt", RouteFacts.of(openapi.json()));

      new HttpReplay(host).verify("http.txt");
    }
  }

  @Test
  @Tag("slow")
  void recordedAdministrativeRequestsGetCompatibleResponses() throws IOException {
    try (Host host = Host.named("h1", folder)) {
      host.serve();
      new HttpReplay(host).verify("http-admin.txt");
    }
  }

  @Test
  void everyReleasedRouteHasARecordedSuccess() throws IOException {
    List<String> transcript = new ArrayList<>();
    for (Path file : Released.files("http*.txt")) {
      transcript.addAll(Files.readAllLines(file));
    }
    // The response of this route is recorded as routes.txt.
    List<String> succeeded = new ArrayList<>(List.of("GET /api/v1/openapi"));
    succeeded.addAll(NOT_REPLAYED);
    for (int i = 1; i < transcript.size(); i++) {
      if (transcript.get(i).matches("< 20[01]")) {
        succeeded.add(transcript.get(i - 1).replaceFirst("^> (\\w+ [^ ?]+).*", "$1"));
      }
    }
    assertThat(Files.readAllLines(Released.file("routes.txt")))
        .filteredOn(line -> line.endsWith(RouteFacts.IS_A_ROUTE))
        .isNotEmpty()
        .map(line -> line.replace(RouteFacts.IS_A_ROUTE, "").replace(" ", " /api/v1"))
        .filteredOn(route ->
            succeeded.stream().noneMatch(each -> each.matches(route.replace("*", "[^/]+"))))
        .as("routes without a successful request in http*.txt")
        .isEmpty();
  }
}
