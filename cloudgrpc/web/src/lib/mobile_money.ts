/** Display names of the mobile money services, keyed by the gateway's identifiers. */

export const MOBILE_MONEY_NAMES: Record<string, string> = { mtn_momo: "MTN MoMo", orange_money: "Orange Money" };
