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

/// Random sessions on one image, step by step with both programs by turns: each step answers, and
/// each image ends, as if the real tool had done it all.
class RandomSessionTest {
  private static final int STEPS = 12;

  @TempDir(cleanup = CleanupMode.ALWAYS)
  Path folder;

  @SeededTest(4)
  void everyStepIsAsTheRealToolDoesIt(Seed seed) throws IOException {
    requireAlike(seed, false);
  }

  @SeededTest(2)
  @Tag("slow")
  void aFailureLeavesWhatItLeavesWithTheRealTool(Seed seed) throws IOException {
    requireAlike(seed, true);
  }

  private void requireAlike(Seed seed, boolean failing) throws IOException {
    Assumptions.assumeTrue(QemuTools.require().atLeast(10, 0), "the words of QEMU 10 are compared");
    SmallestScript.requireAlike(
        RandomSession.script(seed.random(), STEPS, failing), folder.toRealPath());
  }
}
