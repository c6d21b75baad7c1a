// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

/// The requests of a front end that this back end supports, from QEMU's
/// `docs/interop/vhost-user.rst`.
enum MessageType {
  GET_FEATURES(1, 0),
  SET_FEATURES(2, 8),
  SET_OWNER(3, 0),
  RESET_OWNER(4, 0),
  SET_MEM_TABLE(5, 8),
  SET_LOG_BASE(6, 16),
  SET_LOG_FD(7, 0),
  SET_VRING_NUM(8, 8),
  SET_VRING_ADDR(9, 40),
  SET_VRING_BASE(10, 8),
  GET_VRING_BASE(11, 8),
  SET_VRING_KICK(12, 8),
  SET_VRING_CALL(13, 8),
  SET_VRING_ERR(14, 8),
  GET_PROTOCOL_FEATURES(15, 0),
  SET_PROTOCOL_FEATURES(16, 8),
  GET_QUEUE_NUM(17, 0),
  SET_VRING_ENABLE(18, 8),
  SET_BACKEND_REQ_FD(21, 0),
  GET_CONFIG(24, 12),
  SET_CONFIG(25, 12),
  GET_INFLIGHT_FD(31, 20),
  SET_INFLIGHT_FD(32, 20);

  private final int code;
  private final int minPayload;

  MessageType(int code, int minPayload) {
    this.code = code;
    this.minPayload = minPayload;
  }

  int code() {
    return code;
  }

  /// The size of the payload's fixed part.
  int minPayload() {
    return minPayload;
  }

  static MessageType of(int code) throws ProtocolException {
    for (MessageType type : values()) {
      if (type.code == code) {
        return type;
      }
    }
    throw new ProtocolException("unsupported message " + Integer.toUnsignedString(code));
  }
}
