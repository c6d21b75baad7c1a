// SPDX-License-Identifier: Apache-2.0
package io.varve.api;

/// A result that names what the request created. HTTP sends it in the header `Location`.
public interface Located {
  /// The path below `/api/v1`, not percent-encoded.
  String location();
}
