// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.api.Test;

class AllowListTest {
  private static AllowList.Result withTimezone(String zone) throws IOException {
    return AllowList.apply(
        Xml.parse("<domain><clock timezone='" + zone + "'/></domain>").getDocumentElement());
  }

  @Test
  void keepsATimezone() throws IOException {
    assertThat(withTimezone("America/Argentina/Buenos_Aires").dropped()).isEmpty();
  }

  @Test
  void dropsATimezoneWithThousandsOfParts() throws IOException {
    assertThat(withTimezone("a/".repeat(30_000) + "a").dropped()).hasSize(1);
  }
}
