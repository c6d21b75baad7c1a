// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.w3c.dom.Element;

/// UEFI variables in a `<varstore>`, as libvirt 12.8 defines them. `dev/readme-jobs` tests them
/// with that daemon.
class VarstoreTest {
  private static final String DOMAIN =
      """
      <domain type='kvm'><name>web</name><uuid>%s</uuid>
        <os firmware='efi'>
          <type arch='x86_64' machine='pc-q35-11.1'>hvm</type>
          <firmware><feature enabled='yes' name='secure-boot'/></firmware>
          <loader type='rom' format='raw'>/other/code</loader>
          <varstore template='/other/template' path='%s'/>
        </os>
      </domain>
      """;

  @TempDir Path folder;
  private Path variables;

  @BeforeEach
  void writeVariables() throws IOException {
    variables = Files.writeString(folder.resolve("web.json"), "{}");
  }

  private Element domain(String uuid) throws IOException {
    return Definition.parse(DOMAIN.formatted(uuid, variables)).root();
  }

  private DomainBuilder restore(boolean trusted) throws IOException {
    List<VmFile> saved = List.of(new VmFile("uefi-varstore", variables));
    DomainBuilder builder =
        new DomainBuilder(
            new NewVm(DOMAIN.formatted("1", "/old"), Map.of(), saved, trusted, false));
    builder.firmware(FirmwareDescriptor.read(List.of(folder)), folder.resolve("new"), true);
    return builder;
  }

  private void describe(String name, String mapping) throws IOException {
    Files.writeString(
        folder.resolve(name + ".json"),
        """
        {"mapping": %s, "targets": [{"architecture": "x86_64", "machines": ["pc-q35-*"]}]}
        """
            .formatted(mapping));
  }

  private void describeFlash() throws IOException {
    // A template of the same size must not make the variables pass for flash memory.
    describe(
        "50-flash",
        "{\"executable\": {\"filename\": \"/flash\"}, \"nvram-template\": {\"filename\": \"%s\"}}"
            .formatted(variables));
  }

  @Test
  void theFileIsSavedAndNeverExchangedWithFlashMemory() throws IOException {
    List<FirmwareStore> stores = DefinedFiles.stores(domain("1"), () -> StateFolders.SYSTEM);
    assertThat(DefinedFiles.in(stores)).containsExactly(new VmFile("uefi-varstore", variables));
    assertThat(stores.getFirst().placeOf("uefi-varstore")).contains(variables);
    assertThat(stores.getFirst().placeOf("uefi-vars")).isEmpty();
    assertThat(DefinedFiles.hasUnnamedVariables(domain("1"))).isFalse();
  }

  @Test
  void aFileThatTwoDomainsUseIsShared() throws IOException {
    assertThat(SharedState.between(domain("1"), domain("2"), StateFolders.SYSTEM).nvram()).isTrue();
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aRestoreInstallsTheFile(boolean trusted) throws IOException {
    describeFlash();
    describe("90-rom", "{\"filename\": \"/rom\", \"uefi-vars\": {\"template\": \"/template\"}}");
    DomainBuilder builder = restore(trusted);
    Path target = folder.resolve("new");
    assertThat(builder.definition().xml())
        .contains(trusted ? ">/other/code<" : ">/rom<", "path=\"" + target + "\"")
        .contains(trusted ? "\"/other/template\"" : "\"/template\"")
        .doesNotContain("nvram", "/old");
    assertThat(builder.copies())
        .isEqualTo(Map.of(target, new DomainBuilder.Copy(variables, false)));
    assertThat(builder.withheldItems()).isEmpty();
  }

  @Test
  void aHostWithoutSuchFirmwareReportsTheLoss() throws IOException {
    describeFlash();
    DomainBuilder builder = restore(false);
    assertThat(builder.definition().xml()).contains("firmware=\"efi\"").doesNotContain("/other");
    assertThat(builder.copies()).isEmpty();
    assertThat(builder.changes()).extracting(VmCloneChange::item).contains("uefi-varstore");
  }
}
