/** The text of the guide: the bundle help.js. scripts/pictures.py takes its pictures. */
import { inContext, type Message, msg } from "../../lib/messages.ts";

export interface Topic {
  /** Its pictures are public/help-NAME-LANGUAGE.webp. A language without its own shows the English one. */
  name: string;
  title: Message;
  /** What the picture shows. */
  picture?: Message;
  /** The topic is only for drives that sell storage, or only for those that do not. */
  only?: "shop" | "no shop";
  /** The picture shows example prices in this currency, so a drive with another one leaves it out. */
  pictureCurrency?: string;
  /** Words of the page are bold. A test checks that the page still has them. */
  steps: Message[];
  /** On a drive without mail, these replace the steps and the picture. */
  stepsWithoutMail?: Message[];
}

export const GUIDE: Topic[] = [
  {
    name: "sign-in",
    title: inContext("topic of the guide", "Sign in"),
    picture: msg("The sign-in code form"),
    steps: [
      msg("Enter your email address and select <b>Send me a code</b>. You don't need a password."),
      msg("Check your inbox. If you don't see the email, check your spam folder."),
      msg("Come back and enter the 6-digit code, or open the link in the email. Both expire after 5 minutes."),
      msg("If you're using someone else's device, untick <b>Stay signed in on this device for 30 days</b>."),
      msg("Don't share your code with anyone, not even us."),
    ],
    stepsWithoutMail: [
      msg(
        "Ask the admin for a sign-in link or QR code. It works once and expires after an hour. You don't need a password.",
      ),
      msg("Open the link on your device and select <b>Open my files</b>."),
      msg("To add another device, go to <b>Account</b> and select <b>Sign in on another device</b>."),
      msg("Don't share your sign-in link with anyone."),
    ],
  },
  {
    name: "photos",
    title: msg("Back up your photos"),
    picture: msg("The phone backup page"),
    steps: [
      msg("Select <b>Add</b>, then <b>Back up this phone</b>."),
      msg("Select <b>Choose camera folder</b> or <b>Choose photos</b>. Only new photos will be uploaded."),
      msg(
        "You'll see how much data the backup will use. To save on data costs, choose <b>Smaller copies</b> or <b>Wi-Fi only</b>.",
      ),
      msg(
        "Select <b>Back up</b> and keep the page open until the backup finishes. Your photos will appear in <b>Photos</b>.",
      ),
      msg(
        "Before you delete photos from your phone, select <b>Free up my phone</b>. You'll see the date up to which your photos are safely backed up.",
      ),
    ],
  },
  {
    name: "computer",
    title: msg("Connect a computer"),
    picture: msg("The steps for connecting a device"),
    steps: [
      msg("On your computer, go to <b>Account</b> and select <b>Connect a device</b>."),
      msg("Install the free app listed on that page. Open the app and enter the server address from the same page."),
      msg("When your browser opens, select <b>Allow</b>."),
      msg(
        "Choose a folder to sync. If you delete something from that folder on your computer, it will also be moved to the trash in your drive.",
      ),
    ],
  },
  {
    name: "share",
    title: msg("Share"),
    picture: msg("The folder sharing dialog"),
    steps: [
      msg("Select ⋮ next to a file or folder, then <b>Share</b>."),
      msg(
        "To share with anyone, select <b>Send on WhatsApp</b>, or select <b>Create link</b> and copy the link. They don't need an account.",
      ),
      msg(
        "To work together, select <b>Invite people or request files</b>. Enter their email addresses, choose <b>can view</b> or <b>can edit</b>, and select <b>Invite</b>. They'll need to go to <b>Shared</b> and select <b>Accept</b>.",
      ),
      msg(
        "To invite a whole class, paste everyone's email addresses, or select <b>Create invitation link</b> and send the link to the class. To see who changed what, select the clock icon above a shared folder.",
      ),
      msg(
        "Go to <b>Shared</b> to see what's been shared with you and what you've shared. You can also stop sharing there.",
      ),
    ],
  },
  {
    name: "more",
    only: "no shop",
    title: msg("When your storage is full"),
    steps: [
      msg("Go to <b>Storage</b> to see what's taking up space."),
      msg("Delete anything you no longer need. Then go to <b>Trash</b> and select <b>Empty trash</b>."),
      msg("Still not enough space? Ask the admin for more storage."),
    ],
  },
  {
    name: "pay",
    only: "shop",
    title: msg("Buy more storage"),
    picture: msg("The page for choosing how much storage to buy"),
    pictureCurrency: "XAF",
    steps: [
      msg("Go to <b>Storage</b>, select <b>Buy storage</b> and choose how much you need."),
      msg(
        "Follow the payment instructions. You'll either confirm the payment on your phone, or send the money to the number shown and enter the transaction ID.",
      ),
      msg("Only enter your mobile money PIN on your phone. This site will never ask for it."),
      msg(
        "Your storage will be added as soon as the payment is confirmed. You'll find your receipt in <b>Storage</b>.",
      ),
      msg("To buy storage for someone else, tick <b>This is a gift</b>. You'll get a link to send them."),
      msg(
        "If you were charged but didn't get your storage, don't pay again. Contact us and include the <b>Reference</b> shown on the payment.",
      ),
    ],
  },
  {
    name: "restore",
    title: msg("Recover your files"),
    picture: msg("Deleted files in the trash"),
    steps: [
      msg("Just deleted something? Select <b>Undo</b> at the bottom of the page."),
      msg(
        "To restore a file later, go to <b>Files</b>, then <b>Trash</b>, and select <b>Restore</b> (the circular arrow). The trash shows how long each file will be kept.",
      ),
      msg(
        "Overwrote a file? Select ⋮ next to it, then <b>More options</b>, then <b>Details and versions</b>, and restore a previous version.",
      ),
      msg(
        "Lost your phone? Your files are still in your drive. Sign in on another device, go to <b>Account</b> and sign the phone out.",
      ),
    ],
  },
];
