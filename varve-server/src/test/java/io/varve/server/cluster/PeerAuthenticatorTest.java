// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static io.varve.server.http.LocalRequests.assertRefused;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Channel;
import io.varve.api.Role;
import io.varve.ops.auth.Caller;
import io.varve.ops.json.ApiJson;
import io.varve.server.auth.Login;
import io.varve.server.remote.ApiProtocol;
import io.varve.server.tls.PeerIdentity;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PeerAuthenticatorTest {
  private static final UUID ID = new UUID(1, 1);
  private static final PeerIdentity PEER = new PeerIdentity(ID, false, "a1");

  private Roster stored =
      new Roster(
          List.of(new HostRecord(ID, "h1", new NodeAddress("192.0.2.1", 7440), false, "1", "a1")),
          Map.of(),
          Set.of(),
          Set.of());

  /// The host has joined since the members were last read.
  private Roster known = Roster.EMPTY;

  private final PeerAuthenticator peers = new PeerAuthenticator(() -> known, () -> known = stored);

  private Login logIn(PeerIdentity peer, Channel channel) {
    Caller caller = new Caller("ann", Role.VIEWER, Set.of("p"), channel, "another");
    return peers.authenticate(peer, ApiProtocol.encode(ApiJson.compact(caller)));
  }

  @ParameterizedTest
  @CsvSource({"NETWORK, NETWORK", "COMMAND, SOCKET"})
  void aForwardedCallerKeepsItsLimitsAndIsNeverALocalCommand(Channel sent, Channel received) {
    assertThat(logIn(PEER, sent).caller())
        .isEqualTo(new Caller("ann", Role.VIEWER, Set.of("p"), received, "h1"));
  }

  @Test
  void onlyTheCurrentCertificateOfAHostIsAdmitted() {
    assertRefused("witness", () -> logIn(new PeerIdentity(ID, true, "a1"), Channel.SOCKET));
    assertRefused("host-removed", () -> logIn(new PeerIdentity(ID, false, "a0"), Channel.SOCKET));
    assertRefused(
        "host-removed", () -> logIn(new PeerIdentity(new UUID(2, 2), false, "a1"), Channel.SOCKET));
  }

  @Test
  void aRequestMustNameItsCaller() {
    assertRefused("usage", () -> peers.authenticate(PEER, null));
  }

  @Test
  void removingAHostEndsItsRunningRequests() {
    Login running = logIn(PEER, Channel.SOCKET);

    stored = Roster.EMPTY;
    known = Roster.EMPTY;

    assertRefused("host-removed", running.check()::run);
  }
}
