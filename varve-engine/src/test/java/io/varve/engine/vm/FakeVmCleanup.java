// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.io.IOException;
import java.util.Set;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/// Ends the [FakeVm]s that a test leaves. They all share one process id, so the next test would
/// take them for the holders of its disks. JUnit finds this extension as a service.
public final class FakeVmCleanup implements AfterEachCallback {
  @Override
  public void afterEach(ExtensionContext context) throws IOException {
    for (FakeVm vm : Set.copyOf(FakeVmLink.VMS.values())) {
      vm.close();
    }
  }
}
