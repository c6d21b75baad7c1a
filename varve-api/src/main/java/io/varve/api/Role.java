// SPDX-License-Identifier: Apache-2.0
package io.varve.api;

/// What a caller may do. Each role includes the previous one.
public enum Role {
  VIEWER,
  OPERATOR,
  ADMIN
}
