// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

/// The negotiated feature bits of virtio and vhost.
record Features(long bits) {
  private static final long SEG_MAX = 1L << 2;
  private static final long READ_ONLY = 1L << 5;
  private static final long BLK_SIZE = 1L << 6;
  private static final long FLUSH = 1L << 9;
  private static final long MULTIQUEUE = 1L << 12;
  private static final long DISCARD = 1L << 13;
  private static final long WRITE_ZEROES = 1L << 14;
  private static final long LOG_ALL = 1L << 26;
  private static final long INDIRECT_DESC = 1L << 28;
  private static final long EVENT_IDX = 1L << 29;
  private static final long PROTOCOL_FEATURES = 1L << 30;
  private static final long VERSION_1 = 1L << 32;
  private static final long ACCESS_PLATFORM = 1L << 33;
  private static final long RING_PACKED = 1L << 34;

  /// The protocol features MQ, LOG_SHMFD, REPLY_ACK, BACKEND_REQ, CONFIG and INFLIGHT_SHMFD.
  static final long OFFERED_PROTOCOL = 1 | 1 << 1 | 1 << 3 | 1 << 5 | 1 << 9 | 1 << 12;

  /// A running VM reconnects with the features that it had, so none may ever be withdrawn.
  static long offered(boolean readOnly) {
    long block =
        SEG_MAX | BLK_SIZE | FLUSH | MULTIQUEUE | (readOnly ? READ_ONLY : DISCARD | WRITE_ZEROES);
    return block | LOG_ALL | INDIRECT_DESC | EVENT_IDX | PROTOCOL_FEATURES | VERSION_1;
  }

  /// QEMU also passes on bits that only concern its transport, so most others are ignored.
  static Features accept(long bits) throws ProtocolException {
    if ((bits & (ACCESS_PLATFORM | RING_PACKED)) != 0) {
      throw new ProtocolException("packed rings and IOMMUs are not supported");
    }
    return new Features(bits);
  }

  /// A driver that cannot flush expects each write to be durable.
  boolean writeThrough() {
    return (bits & FLUSH) == 0;
  }

  boolean logsWrites() {
    return (bits & LOG_ALL) != 0;
  }

  boolean eventIndex() {
    return (bits & EVENT_IDX) != 0;
  }

  /// True if the front end sends no `SET_VRING_ENABLE`.
  boolean ringsStartEnabled() {
    return (bits & PROTOCOL_FEATURES) == 0;
  }
}
