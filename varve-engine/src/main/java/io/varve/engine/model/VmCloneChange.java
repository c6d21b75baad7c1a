// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

/// A part of a VM's definition that a clone does not simply inherit.
///
/// @param item what it is, such as `disk vdb` or `graphics vnc`
/// @param detail the new value, or the reason
public record VmCloneChange(Kind kind, String item, String detail) {
  /// How the clone differs for this item.
  public enum Kind {
    /// The clone has its own.
    CHANGED,
    /// The clone does not have it, because it cannot be shared with the original.
    DROPPED,
    /// Varve does not know the item and copied it as it is.
    UNCHECKED
  }
}
