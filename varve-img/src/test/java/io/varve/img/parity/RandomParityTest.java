// SPDX-License-Identifier: Apache-2.0
package io.varve.img.parity;

import io.varve.testkit.QemuTools;
import io.varve.testkit.Seed;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Whole sequences of commands that nobody would write, run by the real tools, by ours and by both
/// in turns: every answer, and every file in the end, is as if the real tools had done it all.
///
/// By default a few sequences run, always the same. `-Dvarve.iterations=1000` runs that many
/// others. These ignore host offsets and the lengths of files, because Varve may place clusters
/// elsewhere than QEMU; see docs/img.md.
@Tag("slow")
class RandomParityTest {
  private static final int STEPS = 16;

  @TempDir(cleanup = CleanupMode.ALWAYS)
  Path folder;

  @ParameterizedTest
  @ValueSource(longs = {1, 2, 3, 4, 5, 6, 8, 9, 10, 11, 12, 14})
  void knownSequencesEndAsWithTheRealTools(long seed) throws IOException {
    requireAlike(RandomScript.script(new Seed(seed).random(), STEPS));
  }

  @SeededTest
  void anySequenceEndsAsWithTheRealTools(Seed seed) throws IOException {
    Assumptions.assumeTrue(
        System.getProperty("varve.iterations") != null || System.getProperty("varve.seed") != null,
        "a long run is asked for with -Dvarve.iterations");
    requireAlike(RandomScript.script(seed.random(), STEPS).ignoringPlacement());
  }

  private void requireAlike(Script script) throws IOException {
    Assumptions.assumeTrue(QemuTools.require().atLeast(10, 0), "the words of QEMU 10 are compared");
    SmallestScript.requireAlike(script, folder.toRealPath());
  }
}
