// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import org.jspecify.annotations.Nullable;

/// A part of a VM's definition that a clone does not simply inherit.
///
/// @param item what it is, such as `disk vdb` or `graphics vnc`
/// @param detail the new value, or the reason
/// @param withheld null unless the item was dropped from an untrusted definition, and is kept aside
///   until the user decides
public record VmCloneChange(Kind kind, String item, String detail, @Nullable Withheld withheld) {
  /// A change that needs no decision.
  public VmCloneChange(Kind kind, String item, String detail) {
    this(kind, item, detail, null);
  }

  /// True if the VM must not start until the user has decided on this item.
  public boolean withholdsProtection() {
    return withheld != null && withheld.effect == Effect.PROTECTION;
  }

  /// True for a withheld item that trust would add.
  public boolean awaitsTrust() {
    return withheld != null && withheld.applicable;
  }

  /// A withheld item.
  ///
  /// @param xml the whole device or setting, with passwords masked and control characters escaped
  /// @param effect what the VM loses without it
  /// @param applicable false if trust cannot bring it back, like the encryption of a restored disk
  /// @param cure how the user supplies it without trust; may be empty
  public record Withheld(String xml, Effect effect, boolean applicable, String cure) {}

  /// What a VM loses without a withheld item.
  public enum Effect {
    /// Nothing that its guest uses, such as a log file, or a medium whose file this host lacks.
    MINOR,
    /// A device or a setting.
    FUNCTION,
    /// A protection, such as encryption.
    PROTECTION
  }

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
