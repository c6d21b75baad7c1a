// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.vm.VmException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class DriveArgumentsTest {
  private static Optional<List<Map<String, String>>> find(String file, String... words)
      throws VmException {
    List<BlockNode> stack =
        List.of(
            new BlockNode("#block1", "qcow2", file, "", 0, Map.of()),
            new BlockNode("#block0", "file", file, "", 0, Map.of()));
    QemuProcess process = new QemuProcess(Path.of("/proc/1"), Path.of("/"), List.of(words));
    return new DriveArguments(process).of(stack);
  }

  @Test
  void assignsTheOptionsOfADriveToItsNodes() throws VmException {
    assertThat(
            find(
                "/a,b",
                "-drive",
                "file=/other,aio=io_uring",
                "-drive",
                "id=d,file=/a,,b,aio=native,l2-cache-size=2M,lazy-refcounts,werror=stop,iops=5",
                "-set",
                "drive.d.discard=on"))
        .contains(
            List.of(
                Map.of("l2-cache-size", "2M", "lazy-refcounts", "on", "discard", "on"),
                Map.of("aio", "native", "discard", "unmap")));
  }

  @Test
  void findsNothingForAnotherFile() throws VmException {
    assertThat(find("/a", "-drive", "file=/b", "-hda", "/c")).isEmpty();
  }

  @Test
  void convertsOptionsToTheirTypes() throws VmException {
    Map<String, String> options =
        Map.of(
            "l2-cache-size", "1.5M", "aio-max-batch", "8", "discard", "off", "cache.direct", "on");
    assertThat(NodeOptions.typed("d", options))
        .isEqualTo(
            Map.of(
                "l2-cache-size",
                1_572_864L,
                "aio-max-batch",
                8L,
                "discard",
                "ignore",
                "cache",
                Map.of("direct", true)));
  }

  @Test
  void refusesAnUnknownOption() {
    assertThatThrownBy(() -> NodeOptions.typed("d", Map.of("encrypt.key-secret", "s")))
        .hasMessageContaining("'encrypt.key-secret'");
  }
}
