// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;

@Doc("A witness only votes.")
public enum MemberRole {
  HOST,
  WITNESS
}
