// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("What a VM loses without a withheld item.")
public enum WithheldEffect {
  /// Nothing that its guest uses, such as a log file or another program's metadata.
  MINOR,
  /// A device or a setting.
  FUNCTION,
  /// A protection, such as encryption. Varve does not start the VM without it.
  PROTECTION
}
