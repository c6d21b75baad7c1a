// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import org.jspecify.annotations.Nullable;

/// One call of the cluster's store.
///
/// @param revision the expected one; null for no condition
/// @param leased the key ends with this host's lease
public record StoreRequest(
    Call call, String key, @Nullable String value, @Nullable Long revision, boolean leased) {
  public enum Call {
    GET,
    LIST,
    PUT,
    DELETE
  }
}
