/** The names of the mobile money operators, by the gateway's word for them. */

export const OPERATORS: Record<string, string> = { mtn_momo: "MTN MoMo", orange_money: "Orange Money" };
