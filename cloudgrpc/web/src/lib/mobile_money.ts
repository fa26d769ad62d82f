/** Display names of the mobile money services, keyed by the gateway's identifiers. */

export const OPERATORS: Record<string, string> = { mtn_momo: "MTN MoMo", orange_money: "Orange Money" };
