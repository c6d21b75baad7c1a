// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.server.tls.CertificateAuthority;
import org.junit.jupiter.api.Test;

class SealTest {
  private static Seal seal(String secret) {
    return new Seal(new CertificateAuthority("", secret));
  }

  @Test
  void aValueOpensOnlyUnchangedUnderItsKeyAndInItsCluster() {
    Seal seal = seal("secret");
    String sealed = seal.seal("tokens/ci", "a viewer");

    assertThat(seal.open("tokens/ci", sealed)).contains("a viewer");
    assertThat(seal.open("tokens/ci", sealed.replace("viewer", "admin"))).isEmpty();
    assertThat(seal.open("tokens/ci", "a viewer")).isEmpty();
    assertThat(seal.open("tokens/other", sealed)).isEmpty();
    assertThat(seal("other").open("tokens/ci", sealed)).isEmpty();
  }
}
