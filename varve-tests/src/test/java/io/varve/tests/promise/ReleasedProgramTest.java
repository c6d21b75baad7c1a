// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.MemoryFolder;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Programs and scripts that were written for the last release go on working. What it offered
/// stands in `src/test/resources/released`, a line for each fact.
///
/// With `-Dvarve.listing=write` the listings are written anew, for the next release.
class ReleasedProgramTest {
  private static final boolean WRITES = "write".equals(System.getProperty("varve.listing"));

  /// Packages since the last release that everybody may use, and that keep their promises from the
  /// next one on. Others are for our own modules: `exports PACKAGE to MODULE`.
  private static final Set<String> MEANT_FOR_ALL = Set.of("io.varve.nbd");

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  @Test
  void typesAndMembersAreThere() {
    judge("api.txt", Api.facts());
  }

  @Test
  void commandsAndOptionsAreTaken() {
    judge("commands.txt", Stream.concat(CommandFacts.all(), new ImgFacts(folder).all()));
  }

  @Test
  void answersHaveTheirFieldsAndCodes() throws IOException {
    judge("answers.txt", new CommandTour(folder).facts());
  }

  @Test
  void stepsAreHeard() throws IOException {
    judge("steps.txt", new StepTour(folder).facts());
  }

  @Test
  void newPackagesAreForOurOwnModules() {
    assertThat(Listing.read(file("api.txt")).newIn(Listing.of(Exports.packages())))
        .as("exported to everybody; write 'exports PACKAGE to MODULE', or put it on MEANT_FOR_ALL")
        .allMatch(line -> MEANT_FOR_ALL.stream().anyMatch(name -> line.endsWith(" " + name)));
  }

  private static Path file(String name) {
    return Checkout.root().resolve("varve-tests/src/test/resources/released").resolve(name);
  }

  private static void judge(String name, Stream<String> facts) {
    Listing today = Listing.of(facts);
    Path file = file(name);
    if (Files.exists(file)) {
      Listing released = Listing.read(file);
      requireNone(
          released.goneFrom(today),
          "The last release had this, and it is gone:",
          "Cure: keep the old member, option or field beside the new one, as a thin, deprecated"
              + " layer.");
      requireNone(
          released.askedAnewBy(today),
          "Users of the last release do not give this, and it is asked for:",
          "Cure: let it be left out; give the new method of an interface a default body.");
    } else if (!WRITES) {
      throw new AssertionError(file + " is missing: -Dvarve.listing=write writes it");
    }
    if (WRITES) {
      today.write(file);
    }
  }

  private static void requireNone(List<String> lines, String fault, String cure) {
    if (!lines.isEmpty()) {
      throw new AssertionError(
          "%s%n  %s%n%s%nSee CONTRIBUTING.md, \"Two promises\"."
              .formatted(fault, String.join(System.lineSeparator() + "  ", lines), cure));
    }
  }
}
