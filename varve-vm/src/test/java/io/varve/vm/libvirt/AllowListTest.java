// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class AllowListTest {
  private static AllowList.Result withTimezone(String zone) throws IOException {
    return AllowList.apply(
        Xml.parse("<domain><clock timezone='" + zone + "'/></domain>").getDocumentElement());
  }

  @Test
  void keepsATimezone() throws IOException {
    assertThat(withTimezone("America/Argentina/Buenos_Aires").dropped()).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<video><model type='virtio' heads='1' primary='yes' device='virtio-vga'/></video>",
        "<video><model type='virtio' heads='1' device='virtio-gpu'/></video>",
        "<disk device='cdrom' model='usb-bot'><target dev='sda' bus='usb'/></disk>",
        "<controller type='nvme' index='0'><serial>abc</serial></controller>",
        "<iommu model='amd'><driver intremap='on' xtsup='on'/></iommu>"
      })
  void keepsWhatLibvirt12AddsByItself(String device) throws IOException {
    String domain = "<domain><devices>" + device + "</devices></domain>";
    assertThat(AllowList.apply(Xml.parse(domain).getDocumentElement()).dropped()).isEmpty();
  }

  @Test
  void dropsATimezoneWithThousandsOfParts() throws IOException {
    assertThat(withTimezone("a/".repeat(30_000) + "a").dropped()).hasSize(1);
  }
}
