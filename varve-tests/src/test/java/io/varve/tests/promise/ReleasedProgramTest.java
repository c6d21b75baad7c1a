// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Scripts that follow the manual of a release keep working. `src/test/resources/released` lists
/// what it showed, with one line for each fact.
///
/// `-Dvarve.listing=write` regenerates the listings for the next release.
class ReleasedProgramTest {
  @TempDir(factory = MemoryFolder.class)
  Path folder;

  @Test
  void commandsAndOptionsAreTaken() {
    Released.verify("commands.txt", Stream.concat(CommandFacts.all(), new ImgFacts(folder).all()));
  }

  @Test
  void answersHaveTheirFieldsAndCodes() throws IOException {
    Released.verify("answers.txt", new CommandTour(folder).facts());
  }

  @Test
  void administrativeCommandsKeepTheirFieldsAndCodes() throws IOException {
    try (Host host = Host.named("h1", folder)) {
      Released.verify("admin-answers.txt", new AdminTour(host).facts());
    }
  }

  @Test
  void requestsAndResultsKeepTheirFields() throws ReflectiveOperationException {
    Released.verify("operations.txt", OperationFacts.all());
  }
}
