// SPDX-License-Identifier: Apache-2.0
package io.varve.server.auth;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ops.auth.Caller;
import io.varve.server.http.LocalRequests;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

class SocketAuthenticatorTest {
  @RegisterExtension static final LocalRequests REQUESTS = new LocalRequests();

  private static String name(String header) throws Exception {
    return REQUESTS
        .send("GET", new SocketAuthenticator("root")::authenticate, header)
        .caller()
        .name();
  }

  @Test
  void aReportedLoginIsMarkedAndFoundUnderBothNames() throws Exception {
    assertThat(name("Accept: */*")).isEqualTo("root");
    String name = name("Varve-Reported-Login: ann%40corp");
    assertThat(name).isEqualTo("root (reported login: ann@corp)");
    assertThat(List.of("root", "ann@corp", name)).allMatch(each -> Caller.nameMatches(name, each));
    assertThat(List.of("ann", "corp", "roo")).noneMatch(each -> Caller.nameMatches(name, each));
  }

  @Test
  void aMalformedLoginIsRefused() {
    for (String login : List.of("", "a%0Ab", "a%E2%80%AEb", "%zz", "a".repeat(129))) {
      LocalRequests.assertRefused("usage", () -> name("Varve-Reported-Login: " + login));
    }
  }
}
