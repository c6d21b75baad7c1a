// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.serve.ExportControl;
import io.varve.engine.serve.ServerEndpoint;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A [FakeVm] in the role of a server that has just started: it has its disks open, but reports
/// them only after some requests.
record FakeServer(FakeVm vm) implements ServerEndpoint, ServingWriter {
  @Override
  public ServingWriter writer() {
    return this;
  }

  @Override
  public ExportControl exports() {
    throw new UnsupportedOperationException();
  }

  @Override
  public Status status() throws VmException {
    try (RunningVm connection = vm.connect()) {
      List<Export> open =
          connection.disks().stream()
              .map(disk -> new Export(disk.device(), disk, 1, 1, 0))
              .toList();
      return new Status(open, open.isEmpty(), false);
    }
  }

  @Override
  public Duration switchLayers(List<NewLayer> layers) throws VmException {
    try (RunningVm connection = vm.connect()) {
      return connection.switchTo(layers, SwitchOrder.PLAIN).pause();
    }
  }

  @Override
  public boolean reload(String device) {
    return false;
  }

  @Override
  public void settle() {}

  @Override
  public void reserve(List<String> disks) {}

  @Override
  public void revert(
      String name,
      List<String> disks,
      String snapshot,
      @Nullable String keepAs,
      @Nullable Instant keepUntil) {
    throw new UnsupportedOperationException();
  }
}
