// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.BackingReference;
import io.varve.image.Below;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.op.internal.FirstTables;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.testkit.QemuTools;
import io.varve.testkit.Stamp;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Overlays that have L2 tables from the start, for the parts of a disk that its guest writes to.
@Tag("interop")
class FirstTablesIT {
  private static final long SIZE = 4L << 30;
  private static final int MIB = 1 << 20;

  @TempDir Path folder;

  private static Qcow2Layer open(Path file) throws IOException {
    return Qcow2Layer.open(
        FileStorage.open(file, FileAccess.READ_WRITE, LockMode.WRITER), Qcow2Options.readWrite());
  }

  private static void write(Qcow2Layer layer, long at) throws IOException {
    layer.write(GuestOffset.of(at), Stamp.data(at, 4096, 1), Below.NOTHING);
  }

  private Path make(String name, Qcow2CreateOptions options) throws IOException {
    Path file = folder.resolve(name);
    try (FileStorage storage = FileStorage.create(file, LockMode.WRITER)) {
      Qcow2Create.create(storage, options);
    }
    return file;
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void theyAreThoseThatTheGuestWroteToFirst(boolean extended) throws IOException {
    long part = extended ? 256L * MIB : 512L * MIB;
    Qcow2CreateOptions options = Qcow2CreateOptions.ofSize(SIZE).withExtendedL2(extended);
    Path base = make("base.qcow2", options);
    try (Qcow2Layer layer = open(base)) {
      for (int index : new int[] {5, 0, 3}) {
        write(layer, index * part + MIB);
        layer.flush();
      }
      assertThat(FirstTables.of(layer.storage(), 8)).containsExactly(5, 0, 3);
      assertThat(FirstTables.of(layer.storage(), 2)).containsExactly(5, 0);
    }

    Path overlay =
        make(
            "overlay.qcow2",
            options
                .withBacking(new BackingReference("base.qcow2", "qcow2"))
                .withTables(List.of(5, 0, 3)));
    QemuTools qemu = QemuTools.require();
    qemu.checkAlone(overlay).assertLeaksAtMost();
    try (Qcow2Layer layer = open(overlay)) {
      assertThat(FirstTables.of(layer.storage(), 8)).isEmpty();
      for (long at = 0; at < SIZE; ) {
        LayerExtent extent = layer.lookup(GuestOffset.of(at), SIZE - at);
        assertThat(extent.kind()).isEqualTo(ExtentKind.NONE);
        at = extent.end();
      }
      long tables = layer.usage().indexBytes();
      write(layer, 3 * part);
      layer.flush();
      assertThat(layer.usage().indexBytes()).isEqualTo(tables);
    }
    qemu.checkAlone(overlay).assertLeaksAtMost();
    qemu.io(overlay, List.of("write -P 7 " + 5 * part + " 4k", "read -P 7 " + 5 * part + " 4k"));
    qemu.checkAlone(overlay).assertLeaksAtMost();
  }
}
