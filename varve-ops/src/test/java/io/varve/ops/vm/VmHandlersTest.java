// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class VmHandlersTest {
  private static final List<Path> POOLS = List.of(Path.of("/srv/varve"));

  @Test
  void aDeviceThatNamesAnOldLayerIsOutdatedUnlessAnOperationIsUnfinished() {
    assertThat(VmHandlers.outdatedDevices(withOldPath(null), POOLS)).containsExactly("vda");
    assertThat(VmHandlers.outdatedDevices(withOldPath("a revert was interrupted"), POOLS))
        .isEmpty();
  }

  @Test
  void anAddressNeedsASchemeAndAnAbsoluteSocket() {
    assertThat(VmAddresses.parse("qmp:/run/./shop.qmp")).isEqualTo("qmp:/run/shop.qmp");
    assertThatExceptionOfType(ApiException.class)
        .isThrownBy(() -> VmAddresses.parse("/run/shop.qmp"))
        .matches(e -> e.problem().cure().contains("--qmp SOCKET"));
    assertThatThrownBy(() -> VmAddresses.parse("qmp:shop.qmp")).hasMessageContaining("absolute");
  }

  private static VmView withOldPath(@Nullable String problem) {
    return new VmView(
        "web",
        "qmp:/run/web.qmp",
        VmStatus.RUNNING,
        "QEMU 10.0.2",
        List.of(
            new VmDiskView("vda", Path.of("/srv/varve/layers/old.qcow2"), null),
            new VmDiskView("vdb", Path.of("/srv/varve/layers/now.qcow2"), "main/a"),
            new VmDiskView("vdc", Path.of("/images/other.qcow2"), null)),
        List.of(),
        problem,
        null);
  }
}
