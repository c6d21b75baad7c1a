// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.server.etcd.EtcdGateway;
import io.varve.server.etcd.LocalEtcd;
import io.varve.server.tls.CertificateAuthority;
import io.varve.server.tls.ClusterCredentials;
import java.io.IOException;
import java.net.URI;
import java.util.List;
import java.util.UUID;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// This host's membership: the content of `cluster/member.json`.
///
/// @param externalEtcd null if Varve runs etcd
record NodeConfig(
    int format,
    UUID cluster,
    UUID host,
    NodeAddress address,
    ClusterCredentials credentials,
    @Nullable ExternalEtcd externalEtcd) {

  /// Of this file and of the keys in etcd. Added fields and keys do not change it.
  static final int FORMAT = 1;

  boolean witness() {
    return credentials.authorityKey() == null;
  }

  /// @throws ApiException on a witness
  CertificateAuthority authority() {
    String key = credentials.authorityKey();
    if (key == null) {
      throw ClusterProblems.refused(
          "witness", "this member is a witness, which only votes", "Run the command on a host.");
    }
    return new CertificateAuthority(credentials.authority(), key);
  }

  /// The prefix of all keys. A rebuild changes it, together with the CA.
  String keyRoot() throws IOException {
    return "varve/" + credentials.authorityFingerprint().hex().substring(0, 16) + "/";
  }

  LocalEtcd.Identity etcdIdentity() {
    return new LocalEtcd.Identity(
        host.toString(), address.etcdClientUrl(), address.etcdPeerUrl(), credentials);
  }

  /// @param members the endpoints of the etcd that Varve runs
  EtcdGateway gateway(Supplier<List<URI>> members) throws IOException {
    return externalEtcd == null
        ? new EtcdGateway(members, credentials.trust())
        : externalEtcd.gateway();
  }
}
