// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Problem;
import io.varve.ops.auth.Caller;
import io.varve.ops.json.ApiJson;
import io.varve.server.auth.Authenticator;
import io.varve.server.auth.Login;
import io.varve.server.http.HttpExchange;
import io.varve.server.remote.ApiProtocol;
import io.varve.server.tls.PeerIdentity;
import java.util.Objects;
import java.util.function.Supplier;
import javax.net.ssl.SSLPeerUnverifiedException;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;

/// Admits the current hosts by their certificates, and believes them about who their caller is.
final class PeerAuthenticator implements Authenticator {
  /// A header with the caller as percent-encoded JSON.
  static final String CALLER = "Varve-Caller";

  private final Supplier<Roster> members;
  private final Runnable refresh;

  /// @param members the last known members
  /// @param refresh reads the members again
  PeerAuthenticator(Supplier<Roster> members, Runnable refresh) {
    this.members = members;
    this.refresh = refresh;
  }

  @Override
  public Login authenticate(HttpExchange exchange) {
    PeerIdentity peer;
    try {
      peer = PeerIdentity.of(exchange.tlsSession());
    } catch (SSLPeerUnverifiedException e) {
      throw new ApiException(
          Problem.of(401, "unauthorized", "this port is only for the cluster's hosts", null), e);
    }
    return authenticate(peer, exchange.header(CALLER));
  }

  Login authenticate(PeerIdentity peer, @Nullable String callerHeader) {
    HostRecord host = admit(peer);
    Caller sent = caller(callerHeader);
    // COMMAND would mean that the caller shares this process's directory and standard input.
    Channel channel = sent.channel() == Channel.COMMAND ? Channel.SOCKET : sent.channel();
    Caller caller = new Caller(sent.name(), sent.role(), sent.pools(), channel, host.name());
    return new Login(caller, () -> admit(peer), () -> {});
  }

  private static Caller caller(@Nullable String header) {
    try {
      return ApiJson.read(ApiProtocol.decode(Objects.toString(header, "")), Caller.class);
    } catch (JacksonException | IllegalArgumentException _) {
      throw ApiException.usage("the request names no caller that this version knows", null);
    }
  }

  /// Without a quorum it goes by the last known members.
  ///
  /// @throws ApiException for a witness, or a member that has been removed
  HostRecord admit(PeerIdentity peer) {
    if (peer.witness()) {
      throw new ApiException(
          Problem.of(
              403, "witness", "a witness cannot send requests", "Run the command on a host."));
    }
    if (!members.get().admits(peer)) {
      // It may have joined a moment ago.
      refresh.run();
    }
    Roster roster = members.get();
    if (!roster.admits(peer)) {
      throw new ApiException(
          Problem.of(
              403,
              "host-removed",
              "the sending host has been removed from the cluster",
              "Delete its credentials there: varve cluster leave --force"));
    }
    return roster.find(peer.id()).orElseThrow();
  }
}
