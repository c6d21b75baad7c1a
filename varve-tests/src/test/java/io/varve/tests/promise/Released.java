// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.testkit.Effort;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/// The recordings of earlier releases in `src/test/resources/released`.
final class Released {
  /// Set by `-Dvarve.listing=write`: the tests record the current program as a release.
  static final boolean RECORDING = "write".equals(System.getProperty("varve.listing"));

  private Released() {}

  static Path file(String name) {
    return Checkout.root().resolve("varve-tests/src/test/resources/released").resolve(name);
  }

  /// The matching files, sorted by name.
  static List<Path> files(String glob) throws IOException {
    List<Path> found = new ArrayList<>();
    try (DirectoryStream<Path> files = Files.newDirectoryStream(file(""), glob)) {
      files.forEach(found::add);
    }
    return found.stream().sorted().toList();
  }

  interface Recording {
    void writeTo(Path archive) throws IOException;
  }

  /// The files `KIND-RELEASE.tar.gz` that the [Suite] selects, or a newly recorded one for
  /// `-Dvarve.release`.
  static List<Path> archives(String kind, Recording recording) throws IOException {
    String release = System.getProperty("varve.release", "");
    Path archive = file(kind + "-" + release + ".tar.gz");
    if (RECORDING && !release.isEmpty() && !Files.exists(archive)) {
      recording.writeTo(archive);
      return List.of(archive);
    }
    return Effort.sample(files(kind + "-*.tar.gz").stream()).toList();
  }

  /// Fails if `facts` lack an entry of the listing or add a requirement to it. Other additions are
  /// allowed.
  static void verify(String listing, Stream<String> facts) {
    Listing today = Listing.of(facts);
    Path file = file(listing);
    if (Files.exists(file)) {
      Listing released = Listing.read(file);
      requireNone(
          released.goneFrom(today),
          "The last release had this, and it is gone:",
          "Keep it, or delete its line and add the upgrade step to the changelog.");
      requireNone(
          released.askedAnewBy(today),
          "This is now required, and users of the last release do not supply it:",
          "Make it optional.");
    } else if (!RECORDING) {
      throw new AssertionError(file + " is missing: -Dvarve.listing=write writes it");
    }
    if (RECORDING) {
      today.write(file);
    }
  }

  static void requireNone(List<String> lines, String fault, String fix) {
    if (!lines.isEmpty()) {
      throw new AssertionError(
          "%s%n  %s%n%s%nSee docs/development/releases.md."
              .formatted(fault, String.join(System.lineSeparator() + "  ", lines), fix));
    }
  }
}
