"""Sample SMS messages from mobile money networks, each with the facts it contains.

The formats are based on the samples in public parsers and their tests. All names, numbers, IDs and amounts are made up.
"""

from __future__ import annotations

from dataclasses import dataclass

# The seller's payment numbers.
OWN_NUMBERS = ("+237 690 000 900", "600900")

CURRENCIES = {
    "Benin": "XOF",
    "Burkina Faso": "XOF",
    "Cameroon": "XAF",
    "Congo-Kinshasa": "CDF",
    "Ghana": "GHS",
    "Kenya": "KES",
    "Madagascar": "MGA",
    "Mali": "XOF",
    "Rwanda": "RWF",
    "Senegal": "XOF",
    "Tanzania": "TZS",
    "Uganda": "UGX",
    "Zambia": "ZMW",
}


@dataclass(frozen=True)
class SampleSms:
    """An SMS about a transaction of 1,500 on 28 December 2026 at 09:12, leaving a balance of 9,500."""

    network: str
    country: str
    transaction_id: str
    template: str
    payer: str = ""
    fee: int = 0
    other_id: str = ""
    has_time: bool = True
    has_balance: bool = True

    @property
    def currency(self) -> str:
        return CURRENCIES[self.country]

    def text(self, *, name: str = "PAYER", note: str = "storage") -> str:
        """Return the SMS text. `name` and `note` are the parts that the payer controls."""
        return self.template.format(id=self.transaction_id, other_id=self.other_id, name=name, note=note)

    def __str__(self) -> str:
        return f"{self.network} {self.country} {self.transaction_id}"


# Payment SMS messages that the seller receives, in known formats.
RECEIPTS = (
    SampleSms(
        "M-Pesa",
        "Kenya",
        "ULTABCQZXM",
        "{id} Confirmed.You have received Ksh1,500.00 from {name} 0712***111 on 28/12/26 at 9:12 AM  New M-PESA"
        " balance is Ksh9,500.00. Earn interest daily on Ziidi MMF,Dial *334#",
        payer="0712***111",
    ),
    SampleSms(
        "M-Pesa",
        "Kenya",
        "ULTAB7Q202",
        "{id} Confirmed.\nYou have received Ksh1,500.00 from\n{name} 254712000111\non 28/12/26 at 9:12 AM\nNew "
        "M-PESA balance is Ksh9,500.00.PIN YAKO SIRI YAKO",
        payer="254712000111",
    ),
    SampleSms(
        "M-Pesa",
        "Kenya",
        "ULTAB7Q203",
        "{id} Confirmed.on 28/12/26 at 9:12 AMKsh1,500.00 received from 254712000111 {name}. New Account "
        "balance is Ksh9500.00. Transaction cost, Ksh8.00.",
        payer="254712000111",
        fee=8,
    ),
    SampleSms(
        "M-Pesa",
        "Kenya",
        "ULTAB7Q204",
        "{id} Confirmed.\non 28/12/26 at 9:12 AM\nKsh1,500 received from {name} 254712000111.\nAccount Number "
        "{note}\nNew Utility balance is Ksh9,500",
        payer="254712000111",
    ),
    SampleSms(
        "M-Pesa",
        "Kenya",
        "ULTAB7Q205",
        "{id} Confirmed. Ksh1,500.00 received from {name} 254712000111 on 28/12/26 at 9:12 AM. New Account "
        "balance is Ksh9,500.00.",
        payer="254712000111",
    ),
    SampleSms(
        "MTN MoMo",
        "Cameroon",
        "17650000307",
        "Vous avez recu 1500 XAF de {name} (237670000111 ) sur votre compte Mobile Money 2026-12-28 09:12:00. "
        "Message de l'expediteur:{note}. Votre nouveau solde est de 9500 FCFA. Frais: 0 XAF. Transaction ID: "
        "{id}.Prix Cassés chez MoMo ! 0 F sur tes transferts et -25% sur tes retraits.",
        payer="237670000111",
    ),
    SampleSms(
        "MTN MoMo",
        "Cameroon",
        "17650000308",
        "Vous avez recu 1500 XAF de {name} (237670000111) sur votre compte mobile money à 2026-12-28 09:12:00. "
        "Message de l'expéditeur: {note}. Votre nouveau solde: 9500 XAF. FRAIS: FCFA 0. Financial Transaction "
        "Id: {id}.",
        payer="237670000111",
    ),
    SampleSms(
        "MTN MoMo",
        "Cameroon",
        "17650000332",
        "Vous avez recu 1500 FCFA de {name} (237670000111) le 2026-12-28 09:12:00. Transaction Id: {id}.Reference: "
        "{note}. Nouveau solde:9500 FCFA",
        payer="237670000111",
    ),
    SampleSms(
        "MTN MoMo",
        "Benin",
        "17650000309",
        "Vous avez recu un transfert de\n1500FCFA de {name}\n(2290166000111) le\n2026-12-28 09:12:00.\nReference: "
        "{note}.\nNouveau solde: 9500 FCFA.\nID de la transaction :\n{id}.",
        payer="2290166000111",
    ),
    SampleSms(
        "MTN MoMo",
        "Rwanda",
        "17650000310",
        "You have received 1500 RWF from {name} (*********111) on your mobile money account at 2026-12-28 "
        "09:12:00. Message from sender: {note}. Your new balance:9500 RWF. Financial Transaction Id: {id}.",
        payer="*********111",
    ),
    SampleSms(
        "MTN MoMo",
        "Zambia",
        "17650000311",
        "Yello.You have received ZMW 1500.00 from {name} on your mobile money account at 2026-12-28 09:12:00. "
        "Message from sender: {note}. Financial Transaction ID: {id}. Dial *115# to view balance.",
        has_balance=False,
    ),
    SampleSms(
        "MTN MoMo",
        "Ghana",
        "17650000312",
        "Payment received for GHS 1500.00 from {name} Current Balance: GHS 9500.00 . Available Balance: GHS "
        "9500.00. Reference: {note}. Transaction ID: {id}. TRANSACTION FEE: 0.00",
        has_time=False,
    ),
    SampleSms(
        "MTN MoMo",
        "Uganda",
        "17650000313",
        "You have received UGX 1500 from {name}, 256760000111 on 2026-12-28 09:12:00. fee:0. Reason: {note}. "
        "New balance: UGX 9500. ID: {id}. Download MoMo App to get 500MBs.",
        payer="256760000111",
    ),
    SampleSms(
        "MTN MoMo",
        "Uganda",
        "17650000314",
        "You have received UGX 1,500 from ({name}) 256760000111. Your new MoMoPay balance: 9500.00. Transaction"
        " ID: {id}.",
        payer="256760000111",
        has_time=False,
    ),
    SampleSms(
        "Orange Money",
        "Cameroon",
        "PP261228.0912.B40515",
        "Transfert de 690000111 {name} vers 690000900 SHOP reussi. Details: ID transaction: {id}, Montant "
        "Transaction: 1500FCFA, Frais: 0 FCFA, Commission: 0 FCFA, Montant Net: 1500 FCFA, Nouveau Solde: "
        "9500.0 FCFA.",
        payer="690000111",
    ),
    SampleSms(
        "Orange Money",
        "Cameroon",
        "PP261228.0912.B40516",
        "Successful transfer from 690000111 {name} to 690000900 SHOP. Details: Transaction ID: {id}, "
        "Transaction amount: 1500 FCFA, Charges: 0 FCFA, Commission: 0 FCFA, Net amount :1500 FCFA, New "
        "balance: 9500 FCFA.",
        payer="690000111",
    ),
    SampleSms(
        "Orange Money",
        "Cameroon",
        "CI261228.0912.B40533",
        "Depot effectue par 690000111 {name} to 690000900 SHOP. Informations detaillees: Montant de transaction : 1500 "
        "FCFA, ID transaction : {id}, Frais : 0 FCFA, Commission : 0 FCFA, Montant Net du Credit : 1500 FCFA, Nouveau "
        "Solde : 9500 FCFA.",
        payer="690000111",
    ),
    SampleSms(
        "Orange Money",
        "Burkina Faso",
        "PP261228.0912.40500034",
        "Vous avez recu 1,500.00 FCFA du 70000111,{name}. Le solde de votre compte est de 9500.00 FCFA Trans ID: {id}.",
        payer="70000111",
    ),
    SampleSms(
        "Orange Money",
        "Burkina Faso",
        "PP261228.0912.4050035",
        "Vous avez recu 1500.0 FCFA, Frais:  FCFA, Taxe:  FCFA du 70000111,{name}. Le solde de votre compte est de "
        "9500.0 FCFA Trans ID: {id}. Flashez le QR CODE marchand",
        payer="70000111",
    ),
    SampleSms(
        "Airtel Money",
        "Uganda",
        "176500003020",
        "RECEIVED. TID {id}. UGX 1,500 from 750000111, {name}. Bal UGX 9,500.",
        payer="750000111",
        has_time=False,
    ),
    SampleSms(
        "Airtel Money",
        "Uganda",
        "176500003021",
        "RECEIVED. TID{id} UGX 1,500 from 750000111 reference{note}. BalUGX 9,500.",
        payer="750000111",
        has_time=False,
    ),
    SampleSms(
        "Airtel Money",
        "Kenya",
        "X4HEY21MH23",
        "TID:{id}. Received Ksh 1500 from {name} 254712000111 on 28/12/26 09:12 AM. Bal:Ksh 9500.0 Sender "
        "TID:{other_id}.",
        payer="254712000111",
        other_id="ULTAB7Q223",
    ),
    SampleSms(
        "Airtel Money",
        "Kenya",
        "17650000324",
        "You have received Ksh 1,500.00 from MPESA - {name} 254712000111. Txn ID: {id}. fee: Ksh 0.00. Bal: Ksh"
        " 9500.00.",
        payer="254712000111",
        has_time=False,
    ),
    SampleSms(
        "Telecel Cash",
        "Ghana",
        "0000014400000328",
        "{id} Confirmed. You have received GHS1,500.00 from 233200000111 - {name} on 2026-12-28 at 09:12:00. "
        "Your Telecel Cash balance is GHS9500.00.",
        payer="233200000111",
    ),
    SampleSms(
        "Telecel Cash",
        "Ghana",
        "0000014400000329",
        "{id} Confirmed. You have received GHS1500.00 from MTN MOBILE MONEY with transaction reference: "
        "Transfer From: 233240000111-{name} on 2026-12-28 at 09:12:00. Your Telecel Cash balance is GHS9500.00."
        " Ref: {note}",
        payer="233240000111",
    ),
    SampleSms(
        "Wave",
        "Senegal",
        "TQ4KZB2MXW7RD5HJN",
        "Vous avez recu 1.500F\nDe {name} (770000111)\n28/12/2026 à 09h12\nNouveau solde: 9.500F\nAvec WDF\n{id}",
        payer="770000111",
    ),
    SampleSms(
        "Wave",
        "Senegal",
        "TQWKZBRMXWPRDSHJN",
        "Vous avez reçu 1.500F\nDe {name}\n(770000111)\n28/12/2026 à 09h12\nNouveau solde: 9.500F\n+infos: "
        "200600\nAvec WDF\n{id}",
        payer="770000111",
    ),
)

# Payment SMS messages that are truncated or in an unknown format, so they're parsed by their wording.
OTHER_RECEIPTS = (
    SampleSms(
        "M-Pesa",
        "Tanzania",
        "DLS1MV31S06",
        "{id} Imethibitishwa. Umepokea Tsh1,500.00 kutoka kwa {name} 0754000111 tarehe 28/12/26 saa 9:12 AM. "
        "Salio jipya la M-Pesa ni Tsh9,500.00.",
        payer="0754000111",
    ),
    SampleSms(
        "Orange Money",
        "Senegal",
        "PP261228.0912.B40517",
        "Vous avez recu un transfert de 1500.00FCFA de 770000111 {name}. Ref:{id} .Votre solde 9500.00FCFA.Merci.OFMS",
        payer="770000111",
    ),
    SampleSms(
        "Orange Money",
        "Madagascar",
        "PP261228.0912.B40518",
        "Vous avez recu un transfert de 1500Ar venant du 0320000111 Nouveau Solde: 9500Ar. Trans Id: {id}. "
        "Orange Money vous remercie.",
        payer="0320000111",
    ),
    SampleSms(
        "Orange Money",
        "Mali",
        "PP261228.0912.B40519",
        "Vous avez recu un transfert de 1500 FCFA du 79000111. ID: {id}. Consultez votre nouveau solde sur Max "
        "it ou au #144#6#. OFM MALI",
        payer="79000111",
        has_balance=False,
    ),
    SampleSms(
        "Airtel Money",
        "Uganda",
        "176500003022",
        "RECEIVED UGX 1,500 from 256760000111,{name},storage. Balance UGX 9,500. TID:{id}.",
        payer="256760000111",
        has_time=False,
    ),
    SampleSms(
        "Airtel Money",
        "Kenya",
        "X4HEY21MH25",
        "{id}. Ksh 1,500 received from {name} 0733000111 on 28/12/26 at 09:12 AM.Bal: Ksh 9500.0.",
        payer="0733000111",
    ),
    SampleSms(
        "Airtel Money",
        "Kenya",
        "X4HEY21MH26",
        "{id}. You have received Ksh 1,500 from {name} on 28/12/26 09:12 AM. Bal: Ksh 9500.0.",
    ),
    SampleSms(
        "Airtel Money",
        "Tanzania",
        "MI261228.0912.Q03227",
        "Umepokea Tsh1,500.00, 780000111 {name}. Salio jipya ni Tsh9,500.00. Muamala No. {id}",
        payer="780000111",
    ),
    SampleSms(
        "Airtel Money",
        "Uganda",
        "17650000340",
        "RECEIVED. TID {id}. UGX 1,500 from 750000111, {name}.",
        payer="750000111",
        has_time=False,
        has_balance=False,
    ),
    SampleSms(
        "Orange Money",
        "Cameroon",
        "PP261228.0912.B40541",
        "Transfert de 690000111 {name} vers 690000900 SHOP reussi. Details: ID transaction: {id}, Montant "
        "Transaction: 1500FCFA.",
        payer="690000111",
        has_balance=False,
    ),
    SampleSms(
        "Telecel Cash",
        "Ghana",
        "0000014400000342",
        "{id} Confirmed. You have received GHS1500.00 from {name}.",
        has_time=False,
        has_balance=False,
    ),
    SampleSms(
        "MTN MoMo",
        "Cameroon",
        "17650000343",
        "Vous avez recu 1 500 FCFA de {name} (237670000111).ID transaction {id}.Nouveau solde: 9 500 FCFA.",
        payer="237670000111",
        has_time=False,
    ),
    SampleSms(
        "Orange Money",
        "Congo-Kinshasa",
        "PP261228.0912.B40544",
        "Vous avez recu 1500 FC de 243890000111 - {name}. Nouveau solde: 9500 FC.Ref: {id}.",
        payer="243890000111",
    ),
)

# Messages that the payer receives. `other_id` is the ID that a payee on another network sees.
PAYMENTS = (
    SampleSms(
        "M-Pesa",
        "Kenya",
        "ULTABCQZXP",
        "{id} Confirmed. Ksh1,500.00 sent to {name} 0712000222 on 28/12/26 at 9:12 AM. New M-PESA balance is "
        "Ksh9,500.00. Transaction cost, Ksh23.00.Amount you can transact within the day is 498,500.00.",
        fee=23,
    ),
    SampleSms(
        "M-Pesa",
        "Kenya",
        "ULTAB7Q251",
        "{id} Confirmed. Ksh1,500.00 paid to {name}. on 28/12/26 at 9:12 AM.New M-PESA balance is Ksh9500.00. "
        "Transaction cost, Ksh0.00.",
    ),
    SampleSms(
        "M-Pesa",
        "Kenya",
        "ULTAB7Q252",
        "{id} Confirmed.on 28/12/26 at 9:12 AMWithdraw Ksh1,500.00 from 123456 - {name} New M-PESA balance is "
        "Ksh9,500.00. Transaction cost, Ksh29.00.",
        fee=29,
    ),
    SampleSms(
        "Airtel Money",
        "Kenya",
        "X4HEY21MH7L",
        "{id} Confirmed. Ksh 1500 paid to {name} for account {note} on 28/12/2026 at 09:12. Cost Ksh 0. New "
        "Airtel Money Bal:Ksh 9500.0. Receiving TXN ID {other_id}.",
        other_id="ULTAB7Q2XM",
    ),
    SampleSms(
        "Airtel Money",
        "Kenya",
        "X4HEY21MH54",
        "{id}. Ksh 1500 sent to {name} 712000222 on 28/12/26 at 09:12 AM. Fee: Ksh 6. Bal: Ksh 9500.0. "
        "Receiving TID: {other_id}.",
        fee=6,
        other_id="ULTABCQZXR",
    ),
    SampleSms(
        "Airtel Money",
        "Kenya",
        "X4HEY21MH55",
        "{id}. Ksh 1500 paid to {name} account 5000003 on 28/12/2026 09:12. Fee Ksh 2. Bal:Ksh 9500.0. MPESA "
        "ID:{other_id}",
        fee=2,
        other_id="ULTAB7Q255",
    ),
    SampleSms(
        "Airtel Money",
        "Uganda",
        "176500003056",
        "SENT.TID {id}. UGX 1,500 to {name}  0750000222. Fee UGX 100. Bal UGX 9,500. Date 28-December-2026 09:12.",
        fee=100,
    ),
    SampleSms(
        "Airtel Money",
        "Uganda",
        "176500003057",
        "SENT UGX 1,500 to {name} on 256760000222. Fee UGX 100.0 Bal UGX 9,500. TID {id}.",
        fee=100,
        has_time=False,
    ),
    SampleSms(
        "MTN MoMo",
        "Uganda",
        "17650000358",
        "Y'ello. You have sent UGX 1,500 to 256750000222, {name}. Fee:UGX 100.00.  Transaction ID:{id}. Your "
        "Mobile Money balance is now UGX 9,500.0.Thank you for using MTN Mobile Money.",
        fee=100,
        has_time=False,
    ),
    SampleSms(
        "MTN MoMo",
        "Rwanda",
        "17650000359",
        "TxId: {id}. Your payment of 1,500 RWF to {name} 12845 has been completed at 2026-12-28 09:12:00. Your "
        "new balance: 9,500 RWF. Fee was 0 RWF.",
    ),
    SampleSms(
        "MTN MoMo",
        "Ghana",
        "17650000360",
        "Payment made for GHS 1500.00 to {name} 233240000222. Current Balance: GHS 9500.00. Reference: "
        "55512345. Transaction ID: {id}. Fee charged: GHS 7.00 TAX charged: GHS 0.00.",
        fee=7,
        has_time=False,
    ),
    SampleSms(
        "MTN MoMo",
        "Cameroon",
        "17650000361",
        "Vous avez envoye 1500 FCFA a {name} (237670000222) le 2026-12-28 09:12:00. Message de l'expediteur: "
        "{note}. ID transaction {id}.Nouveau solde: 9500 FCFA",
    ),
    SampleSms(
        "MTN MoMo",
        "Cameroon",
        "17650000362",
        "Une transaction de 1500 XAF effectuee par {name} sur votre compte d'argent mobile s'est terminee avec "
        "succes a 2026-12-28 09:12:00. Votre nouveau solde : 9500 XAF. Identifiant de transaction financiere : "
        "{id}. ID de transaction externe : 3750000000000000001.Prix Cassés chez MoMo !",
    ),
    SampleSms(
        "MTN MoMo",
        "Cameroon",
        "17650000363",
        "You have transferred 1500 XAF to {name} (237670000222). Financial Transaction Id: {id}. External "
        "Transaction Id: 99887766.",
        has_time=False,
        has_balance=False,
    ),
    SampleSms(
        "MTN MoMo",
        "Benin",
        "17650000364",
        "Transfert effectue pour  1500 FCFA  a {name} (22962000222) le 2026-12-28 09:12:00. Frais: 100 FCFA. "
        "Nouveau solde: 9500 FCFA, Reference: {note}. ID de la transaction: {id}..",
        fee=100,
    ),
    SampleSms(
        "Orange Money",
        "Cameroon",
        "PP261228.0912.B40565",
        "Transfert de 690000900 SHOP vers 690000222 {name} reussi. ID transaction: {id}, Montant Transaction: "
        "1500 FCFA, Frais: 7 FCFA, Commission: 0 FCFA, Montant Net: 1507 FCFA, Nouveau Solde: 9500 FCFA.",
        fee=7,
    ),
    SampleSms(
        "Orange Money",
        "Cameroon",
        "MP261228.0912.B40566",
        "Paiement de BOUTIQUE reussi par 690000900 SHOP. ID transaction:{id}, Montant:1500 FCFA. Solde: 9500.00 FCFA.",
    ),
    SampleSms(
        "Orange Money",
        "Cameroon",
        "CO261228.0912.B40567",
        "Retrait d'argent reussi par le 690000222 avec le Code : 350000. Informations detaillees : Montant: "
        "1500 FCFA, Frais: 54 FCFA, No de transaction {id}, montant net debite 1554 FCFA, Nouveau solde: 9500 "
        "FCFA.",
        fee=54,
    ),
    SampleSms(
        "Orange Money",
        "Senegal",
        "PP261228.0912.B40568",
        "Votre transfert de 1500.00Fcfa vers 770000222 {name} a reussi. Frais d'envoi:0.00Fcfa. Solde: "
        "9500.00Fcfa.Ref:{id} . Merci.OFMS",
    ),
    SampleSms(
        "Orange Money",
        "Senegal",
        "PP261228.0912.B40569",
        "Transfert de 1500FCFA vers 770000222 réussi. ID de la transaction : {id}. Nouveau solde : 9500FCFA.",
    ),
    SampleSms(
        "Orange Money",
        "Burkina Faso",
        "PP261228.0912.40500070",
        "Cher client, vous avez transfere 1,500.00 FCFA au numero 70000222,{name}. Votre solde est de 9500.0 FCFA. ID "
        "Trans: {id}.",
    ),
    SampleSms(
        "Wave",
        "Senegal",
        "TQWKZBRMXWPRDSHJP",
        "Vous avez envoyé 1.500F\nA {name} (770000222)\n28/12/2026 à 09h12\nNouveau solde: 9.500F\n+infos: "
        "200600\nAvec WDF\n{id}",
    ),
)

# `other_id` is the ID of the reversed transaction.
REVERSALS = (
    SampleSms(
        "M-Pesa",
        "Kenya",
        "ULTAB7Q280",
        "{id} confirmed. Reversal of transaction {other_id} has been successfully reversed on 28/12/26 at 9:12 "
        "AM and Ksh1,500.00 is debited from your M-PESA account. New M-PESA account balance is Ksh9,500.00.",
        other_id="ULTABCQZXM",
    ),
)

SAMPLES = (*RECEIPTS, *OTHER_RECEIPTS, *PAYMENTS, *REVERSALS)
