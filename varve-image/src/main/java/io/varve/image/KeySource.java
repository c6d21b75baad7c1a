// SPDX-License-Identifier: Apache-2.0
package io.varve.image;

import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// Supplies the passphrase of an encrypted layer when the layer is opened. Called from the thread
/// that opens it, at most once for a layer; the layer keeps no copy of the passphrase.
@FunctionalInterface
public interface KeySource {
  /// Supplies no passphrase, so opening an encrypted layer fails.
  KeySource NONE = _ -> null;

  /// Returns the passphrase, or null if there is none for this layer. Return a copy, because the
  /// array is overwritten after use.
  ///
  /// @param layer name of the layer's storage, normally the path that the user gave
  byte @Nullable [] passphrase(String layer) throws IOException;
}
