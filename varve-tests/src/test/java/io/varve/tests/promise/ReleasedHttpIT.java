// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.MemoryFolder;
import io.varve.tests.api.OpenApiValidator;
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
/// `http.txt` that has none. It never changes a recorded response.
@Tag("interop")
class ReleasedHttpIT {
  private static final Path TRANSCRIPT = Released.file("http.txt");

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  @Test
  void recordedRequestsGetCompatibleResponses() throws IOException {
    try (Host host = new Host(folder, InstantSource.system())) {
      host.serve();
      HttpAnswer openapi =
          HttpAnswer.ofCurl(host.curl(List.of("--include", "http://varve/api/v1/openapi")));
      Released.verify("routes.txt", RouteFacts.of(openapi.json()));

      HttpReplay replay = new HttpReplay(host, new OpenApiValidator(openapi.json().toString()));
      Released.requireNone(
          replay.replay(Files.readAllLines(TRANSCRIPT)),
          "These responses differ from those of the last release in " + TRANSCRIPT + ":",
          "Keep each status, error code and field. Additions are allowed.");
      if (Released.RECORDING) {
        Files.write(TRANSCRIPT, replay.transcript());
      }
    }
  }

  @Test
  void everyReleasedRouteHasARecordedSuccess() throws IOException {
    List<String> transcript = Files.readAllLines(TRANSCRIPT);
    // The response of this route is recorded as routes.txt.
    List<String> succeeded = new ArrayList<>(List.of("GET /api/v1/openapi"));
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
        .as("routes without a successful request in %s", TRANSCRIPT)
        .isEmpty();
  }
}
