// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.ops.json.ApiJson;
import io.varve.server.remote.HttpTransport;
import io.varve.server.tls.CertificateAuthority.Keys;
import io.varve.server.tls.ServerTrust;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;

/// The one request that a host without a certificate can send to a member.
final class JoinProtocol {
  static final String PATH = "/join";

  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  private JoinProtocol() {}

  /// @param publicKey from [Keys]; null to check the request without using up the token
  /// @param tokens the host's API tokens, which become the cluster's
  record Application(
      int format,
      String secret,
      UUID host,
      String name,
      NodeAddress address,
      boolean witness,
      String version,
      @Nullable String publicKey,
      Map<String, String> tokens) {}

  /// @param certificate null if the request was only checked
  /// @param authorityKey also null for a witness
  record Welcome(
      UUID cluster,
      @Nullable ExternalEtcd externalEtcd,
      Roster members,
      String authority,
      @Nullable String authorityKey,
      @Nullable String certificate) {}

  /// @throws ApiException if the issuer refuses, or cannot be reached or verified
  static Welcome send(JoinSecret token, Application application) throws IOException {
    ServerTrust trust = ServerTrust.issuedBy(token.authority());
    HttpTransport transport =
        HttpTransport.over(
            token.issuer().toString(),
            () -> PeerDialer.dial(trust, token.issuer().api(), TIMEOUT).secure(),
            Map.of());
    byte[] body = ApiJson.compact(application).getBytes(UTF_8);
    try (HttpTransport.Response response = transport.send("POST", PATH, Map.of(), body)) {
      String json = new String(response.body().readAllBytes(), UTF_8);
      if (response.status() != 200) {
        throw new ApiException(ApiJson.read(json, Problem.class));
      }
      return ApiJson.read(json, Welcome.class);
    } catch (IOException | JacksonException e) {
      throw new ApiException(
          Problem.of(
              503,
              "host-unreachable",
              "cannot join through " + token.issuer() + ": " + e.getMessage(),
              "Check the network, or get a new token from a running host: varve cluster token"),
          e);
    }
  }
}
