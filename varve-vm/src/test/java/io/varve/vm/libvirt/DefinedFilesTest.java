// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.VmFile;
import io.varve.ffi.libvirt.LibvirtException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DefinedFilesTest {
  @TempDir Path folder;

  private List<VmFile> files(String variables) throws LibvirtException {
    String domain =
        """
        <domain>
          <uuid>0b7cbd0e-24a5-4a7f-8b24-0f7d6ff5f3a8</uuid>
          <os><loader readonly='yes' type='pflash'>%1$s/code</loader>%2$s</os>
          <devices><tpm model='tpm-crb'><backend type='emulator' version='2.0'>
            <source type='dir' path='%1$s/tpm'/>
          </backend></tpm></devices>
        </domain>
        """
            .formatted(folder, variables);
    return DefinedFiles.in(stores(domain));
  }

  private List<FirmwareStore> stores(String domain) throws LibvirtException {
    return DefinedFiles.stores(
        Definition.parse(domain).root(), () -> new StateFolders(folder, folder));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '"',
      textBlock =
          """
          <os firmware='efi'/>                                                    | web_VARS.fd
          <os firmware='efi'><loader secure='yes'/></os>                          | web_VARS.fd
          <os firmware='efi'><nvram>/v</nvram></os>                               | /v
          <os><loader type='pflash' readonly='yes'>/c</loader></os>               | web_VARS.fd
          <os><loader type='pflash' readonly='yes'/><nvram template='/t'/></os>   | web_VARS.fd
          <os><loader type='pflash' readonly='no'>/c</loader></os>                | /c
          <os firmware='efi'><loader stateless='yes'/></os>                       |
          <os firmware='efi'><loader type='rom'>/c</loader></os>                  |
          <os firmware='bios'/>                                                   |
          """)
  void locatesTheVariablesHoweverTheyAreDefined(String os, String file) throws IOException {
    assertThat(stores("<domain><name>web</name>" + os + "</domain>"))
        .extracting(FirmwareStore::path)
        .isEqualTo(file == null ? List.of() : List.of(folder.resolve(file)));
  }

  @Test
  void variablesOnANetworkDiskHaveNoPath() throws IOException {
    String nvram = "<nvram type='network'><source protocol='nbd' name='vars'/></nvram>";
    assertThat(stores("<domain><os>" + nvram + "</os></domain>"))
        .containsExactly(new FirmwareStore(FirmwareStore.Kind.UEFI, null, false));
  }

  @Test
  void findsATpmStateInOneFile() throws IOException {
    Path state = Files.createFile(folder.resolve("state"));
    String domain =
        """
        <domain><devices><tpm>
          <backend type='emulator'><source type='file' path='%s'/></backend>
        </tpm></devices></domain>
        """
            .formatted(state);
    assertThat(DefinedFiles.in(stores(domain))).containsExactly(new VmFile("tpm-file", state));
  }

  @Test
  void namesVariablesAndTpmAsFarAsTheyAreThere() throws IOException {
    Path variables = folder.resolve("variables");
    String text = "<nvram template='/usr/share/vars'>" + variables + "</nvram>";
    assertThat(files(text)).isEmpty();

    Files.createFile(variables);
    Files.createDirectory(folder.resolve("tpm"));
    Files.createFile(folder.resolve("tpm/.lock"));
    Path tpm = Files.createFile(folder.resolve("tpm/tpm2-00.permall"));
    List<VmFile> both =
        List.of(new VmFile("uefi-vars", variables), new VmFile("tpm-tpm2-00.permall", tpm));
    assertThat(files(text)).isEqualTo(both);
    assertThat(files("<nvram type='file'><source file='" + variables + "'/></nvram>"))
        .isEqualTo(both);
    assertThat(files("")).isEqualTo(both.subList(1, 2));
  }
}
