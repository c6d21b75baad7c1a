// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.vm.BootTest;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// The missing protections that keep a boot test from reaching libvirt.
class UnprotectedBootTest {
  private static final VmException CONNECTED = new VmException("it has connected", "");

  private static NewVm vm(String xml) {
    return new NewVm(xml, Map.of("vda", Path.of("/pool/a")), List.of(), false, false);
  }

  private static String domain(String top, String disk, String devices) {
    return """
    <domain type='kvm'><name>web</name>%s<devices>
      <disk type='file' device='disk'><source file='/old'/><target dev='vda'/>%s</disk>%s
    </devices></domain>
    """
        .formatted(top, disk, devices);
  }

  private static BootTest.Result boot(String xml) throws IOException {
    DomainFactory.Connector connector =
        () -> {
          throw CONNECTED;
        };
    BootTest test =
        new BootTest(new UUID(1, 1), null, Duration.ZERO, Path.of("/v"), () -> {}, () -> {}, null);
    return new DomainFactory(new DomainAddress("test:///default", "web"), null, connector)
        .boot(vm(xml), test);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '"',
      textBlock =
          """
          launchSecurity | <launchSecurity type='sev'/> | ""
          tpm | "" | <tpm><backend type='emulator'><encryption secret='a'/></backend></tpm>
          """)
  void aVmIsNotBootedWithoutItsEncryption(String item, String top, String devices)
      throws Exception {
    String full = domain(top, "", devices);
    DomainBuilder restored = new DomainBuilder(vm(full));
    restored.recordWithheld(false);
    for (String xml : List.of(full, restored.definition().xml())) {
      BootTest.Result result = boot(xml);
      assertThat(result.passed()).isFalse();
      assertThat(result.detail()).contains(item);
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<lease><key>a</key></lease>",
        "<interface type='bridge'><source bridge='a'/><filterref filter='a'><future/></filterref>"
            + "<vlan future='a'/></interface>",
        "<tpm><backend type='emulator'/></tpm>"
      })
  void otherProtectionsDoNotMatterInATest(String devices) {
    assertThatThrownBy(() -> boot(domain("", "<encryption format='luks'/>", devices)))
        .isSameAs(CONNECTED);
  }
}
