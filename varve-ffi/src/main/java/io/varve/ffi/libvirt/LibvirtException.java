// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import java.io.IOException;

/// A call of libvirt failed. The numbers are those of `virErrorNumber` in `libvirt/virterror.h`;
/// the text is the daemon's, in the daemon's language.
public final class LibvirtException extends IOException {
  private static final long serialVersionUID = 1L;

  /// `VIR_ERR_INTERNAL_ERROR`
  public static final int INTERNAL_ERROR = 1;

  static final int NO_SUPPORT = 3;

  /// `VIR_ERR_XML_ERROR`: a definition that is none.
  public static final int XML_ERROR = 27;

  /// `VIR_ERR_OPERATION_DENIED`: the connection is read-only, or polkit refused.
  public static final int OPERATION_DENIED = 29;

  /// `VIR_ERR_SYSTEM_ERROR`: a system call failed, such as the one that reaches the daemon.
  public static final int SYSTEM_ERROR = 38;

  /// `VIR_ERR_NO_DOMAIN`
  public static final int NO_DOMAIN = 42;

  /// `VIR_ERR_NO_NETWORK`
  static final int NO_NETWORK = 43;

  /// `VIR_ERR_AUTH_FAILED`
  public static final int AUTH_FAILED = 45;

  /// `VIR_ERR_NO_STORAGE_POOL`
  public static final int NO_STORAGE_POOL = 49;

  /// `VIR_ERR_OPERATION_INVALID`: not in this state, such as an order to a domain that is off.
  public static final int OPERATION_INVALID = 55;

  /// `VIR_ERR_CONFIG_UNSUPPORTED`
  public static final int CONFIG_UNSUPPORTED = 67;

  /// `VIR_ERR_ARGUMENT_UNSUPPORTED`: among others, no channel for a guest agent.
  public static final int ARGUMENT_UNSUPPORTED = 74;

  /// `VIR_ERR_AUTH_CANCELLED`
  public static final int AUTH_CANCELLED = 79;

  /// `VIR_ERR_OPERATION_UNSUPPORTED`
  public static final int OPERATION_UNSUPPORTED = 84;

  /// `VIR_ERR_AGENT_UNRESPONSIVE`
  public static final int AGENT_UNRESPONSIVE = 86;

  /// `VIR_ERR_ACCESS_DENIED`
  public static final int ACCESS_DENIED = 88;

  /// `VIR_ERR_AUTH_UNAVAILABLE`: nothing here can ask the user for a password.
  public static final int AUTH_UNAVAILABLE = 94;

  private final int code;

  public LibvirtException(int code, String message) {
    super(message);
    this.code = code;
  }

  /// The number of the error.
  public int code() {
    return code;
  }
}
