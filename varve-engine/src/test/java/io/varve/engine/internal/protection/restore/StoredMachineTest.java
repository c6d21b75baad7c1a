// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.vm.VariablesFile;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StoredMachineTest {
  @TempDir Path folder;

  /// Varve writes such an image when it restores raw variables on a host that uses qcow2.
  @Test
  void theVariablesOfAnArmGuestAreReadAsAQcow2Image() throws IOException {
    byte[] image =
        VariablesFile.read(Files.write(folder.resolve("vars"), new byte[64 << 20]), true);
    ReplicaReader reader =
        (ReplicaReader)
            Proxy.newProxyInstance(
                getClass().getClassLoader(),
                new Class<?>[] {ReplicaReader.class},
                (_, _, copyFile) -> {
                  ((OutputStream) copyFile[2]).write(image);
                  return null;
                });
    ReplicaState state =
        new ReplicaState(
            null, "shop", "one", null, null, null, null, List.of(), List.of(), Map.of(), null);

    assertThat(StoredMachine.content(reader, state, "file-uefi-vars").length)
        .isEqualTo(image.length);
  }
}
